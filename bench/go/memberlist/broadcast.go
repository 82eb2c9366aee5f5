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

	"github.com/hashicorp/memberlist"
)

const size = 100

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
		send = broadcaster(arguments[1], number(arguments[2]), config, record)
	})
	list := c.lists[0]
	fmt.Printf("{\"addr\": \"%s\"}\n", c.seed())
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		line := lines.Text()
		if wanted, ok := strings.CutPrefix(line, "send "); ok {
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
