package main

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	size  = 100
	many  = 1 << 20
	grace = 1.0
)

// gossiper hands each message on, once: memberlist's queue passes on nothing by itself.
type gossiper struct {
	heard receiver
	queue *memberlist.TransmitLimitedQueue
	lock  sync.Mutex
	seen  map[uint64]bool
}

func (g *gossiper) send(message []byte) bool {
	number := binary.BigEndian.Uint64(message)
	g.lock.Lock()
	known := g.seen[number]
	g.seen[number] = true
	g.lock.Unlock()
	if !known {
		g.queue.QueueBroadcast(broadcast(message))
	}
	return !known
}

func (g *gossiper) NotifyMsg(message []byte) {
	if g.send(append([]byte(nil), message...)) {
		g.heard(message)
	}
}

func (g *gossiper) NodeMeta(int) []byte           { return nil }
func (g *gossiper) LocalState(bool) []byte        { return nil }
func (g *gossiper) MergeRemoteState([]byte, bool) {}
func (g *gossiper) GetBroadcasts(overhead, limit int) [][]byte {
	return g.queue.GetBroadcasts(overhead, limit)
}

type broadcast []byte

func (b broadcast) Invalidates(memberlist.Broadcast) bool { return false }
func (b broadcast) Message() []byte                       { return b }
func (b broadcast) Finished()                             {}

// broadcaster makes a member pass broadcasts to `heard`, and returns the function with which it sends them:
// through memberlist's queue if `way` is "gossip", and otherwise with a datagram to each member.
func broadcaster(way string, count int, config *memberlist.Config, heard receiver) func(*memberlist.Memberlist, []byte) {
	if way != "gossip" {
		config.Delegate = heard
		config.EnableCompression = false
		return func(list *memberlist.Memberlist, message []byte) {
			for _, member := range list.Members() {
				if member.Name != config.Name {
					check(list.SendBestEffort(member, message))
				}
			}
		}
	}
	g := &gossiper{
		heard: heard,
		queue: &memberlist.TransmitLimitedQueue{
			NumNodes:       func() int { return count },
			RetransmitMult: config.RetransmitMult,
		},
		seen: map[uint64]bool{},
	}
	config.Delegate = g
	return func(_ *memberlist.Memberlist, message []byte) { g.send(message) }
}

func message(number int) []byte {
	message := make([]byte, size)
	binary.BigEndian.PutUint64(message, uint64(number))
	return message
}

// listener runs one node until its input ends. cases/broadcast.py describes the dialogue.
func listener(arguments []string) {
	var lock sync.Mutex
	heard := fields{}
	var send func(*memberlist.Memberlist, []byte)
	c := start(1, io.Discard, func(_ int, config *memberlist.Config) {
		config.Name = arguments[0]
		record := func(message []byte) {
			lock.Lock()
			defer lock.Unlock()
			heard[strconv.FormatUint(binary.BigEndian.Uint64(message), 10)] = timeOfDay()
		}
		if arguments[1] == "metadata" {
			send = updater(config, record)
		} else {
			send = broadcaster(arguments[1], number(arguments[2]), config, record)
		}
	})
	list := c.lists[0]
	fmt.Printf("{\"addr\": \"%s\"}\n", c.seed())
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		line := lines.Text()
		if verb, wanted, _ := strings.Cut(line, " "); verb == "send" || verb == "update" {
			at := timeOfDay()
			send(list, message(number(wanted)))
			tell("sent", fields{"at": at})
		} else if line == "heard" {
			lock.Lock()
			tell("heard", heard)
			lock.Unlock()
		} else {
			if line != "" {
				_, _ = list.Join([]string{line})
			}
			tell("state", fields{"members": float64(list.NumMembers()), "queued": float64(broadcastsOf(list).NumQueued())})
		}
	}
}

// sustained sends a series of broadcasts for each line of its input, `RATE SECONDS`. The members take turns.
func sustained(arguments []string) {
	count := number(arguments[0])
	heard := make([]atomic.Int64, many)
	sends := make([]func(*memberlist.Memberlist, []byte), count)
	c := settled(count, io.Discard, func(at int, config *memberlist.Config) {
		sends[at] = broadcaster(arguments[1], count, config, func(message []byte) {
			heard[binary.BigEndian.Uint64(message)].Add(1)
		})
	})
	fmt.Printf("{\"addr\": \"%s\"}\n", c.seed())
	first := 0
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		rate := float64(number(words[0]))
		total := int(rate * seconds(words[1]).Seconds())

		begun := now()
		end := float64(total)/rate + grace
		// Each member sends for itself, so that a slow call doesn't hold up the others.
		var senders sync.WaitGroup
		for sent := 0; sent < total; sent++ {
			for begun.wall() < float64(sent)/rate {
				time.Sleep(time.Millisecond)
			}
			number := first + sent
			from := number * 37 % count
			senders.Go(func() { sends[from](c.lists[from], message(number)) })
		}
		delivered := func() (share float64) {
			for number := first; number < first+total; number++ {
				share += float64(heard[number].Load())
			}
			return share / float64(total*(count-1))
		}
		for delivered() < 1 && begun.wall() < end {
			time.Sleep(look)
		}
		tell("sustained", fields{"delivered": delivered(), "cpu_us": begun.cpu() * 1e6 / float64(total)})
		senders.Wait()
		first += total
	}
	c.end()
}
