package main

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	size           = 100
	many           = 1 << 20
	grace          = 1.0
	singlePatience = 5.0
)

// heard is who has heard what: for each message how many, and when the last did.
type heard struct {
	begun since
	count [many]atomic.Int64
	last  [many]atomic.Int64
}

func (h *heard) add(message []byte) {
	number := binary.BigEndian.Uint64(message)
	at := int64(h.begun.wall() * 1e6)
	for last := &h.last[number]; ; {
		known := last.Load()
		if known >= at || last.CompareAndSwap(known, at) {
			break
		}
	}
	h.count[number].Add(1)
}

// gossiper hands each message on, once: memberlist's queue passes on nothing by itself.
type gossiper struct {
	heard *heard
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
		g.heard.add(message)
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

// listening starts a cluster, and returns a function that broadcasts from one of its members:
// through memberlist's queue if `way` is "gossip", and otherwise with a datagram to each member.
func listening(way string, count int) (*cluster, func(from int, message []byte), *heard) {
	heard := &heard{begun: now()}
	if way != "gossip" {
		c := settled(count, io.Discard, func(_ int, config *memberlist.Config) {
			config.Delegate = receiver(heard.add)
			config.EnableCompression = false
		})
		return c, func(from int, message []byte) {
			list := c.lists[from]
			own := list.LocalNode().Name
			for _, member := range list.Members() {
				if member.Name != own {
					check(list.SendBestEffort(member, message))
				}
			}
		}, heard
	}
	gossipers := make([]*gossiper, count)
	c := settled(count, io.Discard, func(number int, config *memberlist.Config) {
		gossipers[number] = &gossiper{
			heard: heard,
			queue: &memberlist.TransmitLimitedQueue{
				NumNodes:       func() int { return count },
				RetransmitMult: config.RetransmitMult,
			},
			seen: map[uint64]bool{},
		}
		config.Delegate = gossipers[number]
	})
	return c, func(from int, message []byte) { gossipers[from].send(message) }, heard
}

func message(number int) []byte {
	message := make([]byte, size)
	binary.BigEndian.PutUint64(message, uint64(number))
	return message
}

// single makes one broadcast after the other, and waits until all have it.
func single(arguments []string) {
	count, times := number(arguments[0]), number(arguments[1])
	c, send, heard := listening(arguments[2], count)
	for number := range times {
		at := heard.begun.wall()
		send((number*37)%count, message(number))
		others := int64(count - 1)
		for heard.count[number].Load() < others && heard.begun.wall() < at+singlePatience {
			time.Sleep(look)
		}
		seconds, complete := singlePatience, 0.0
		if heard.count[number].Load() >= others {
			seconds, complete = float64(heard.last[number].Load())/1e6-at, 1
		}
		tell("broadcast", fields{"seconds": seconds, "complete": complete})
	}
	c.end()
}

// sustained sends a series of broadcasts for each line of its input, `RATE SECONDS`. The members take turns.
func sustained(arguments []string) {
	count := number(arguments[0])
	c, send, heard := listening(arguments[1], count)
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
			senders.Go(func() { send((number*37)%count, message(number)) })
		}
		delivered := func() (share float64) {
			for number := first; number < first+total; number++ {
				share += float64(heard.count[number].Load())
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
