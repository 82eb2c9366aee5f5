package main

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"os"
	"reflect"
	"runtime"
	"strconv"
	"time"
	"unsafe"

	"github.com/hashicorp/memberlist"
)

// quiet is a node that may come to know thousands. Of its own accord it does nothing, or
// gossips only. It prints where it serves, and answers each line of its input. If the line
// is a number, the answer waits until it lists so many members.
func quiet(arguments []string) {
	config := memberlist.DefaultLANConfig()
	config.Name = "bench"
	config.BindAddr, config.AdvertiseAddr = "127.0.0.1", "127.0.0.1"
	config.BindPort, config.AdvertisePort = 0, 0
	config.ProbeInterval, config.PushPullInterval = 0, 0
	config.GossipInterval, config.GossipNodes = seconds(arguments[0]), 20
	config.Logger = log.New(io.Discard, "", 0)
	list := must(memberlist.Create(config))
	fmt.Printf("{\"addr\": \"%s\"}\n", list.LocalNode().FullAddress().Addr)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if members, err := strconv.Atoi(lines.Text()); err == nil {
			for list.NumMembers() < members {
				time.Sleep(time.Millisecond)
			}
			fmt.Printf("{\"members\": %d}\n", list.NumMembers())
			continue
		}
		runtime.GC()
		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		fmt.Printf("{\"members\": %d, \"queued\": %d, \"held\": %d}\n",
			list.NumMembers(), broadcastsOf(list).NumQueued(), memory.HeapAlloc)
	}
}

// broadcastsOf returns a node's queue of updates, which memberlist doesn't export.
func broadcastsOf(list *memberlist.Memberlist) *memberlist.TransmitLimitedQueue {
	field := reflect.ValueOf(list).Elem().FieldByName("broadcasts")
	return *(**memberlist.TransmitLimitedQueue)(unsafe.Pointer(field.UnsafeAddr()))
}

// idle measures so many clusters of three members, and reports the cost of one member of each.
func idle(arguments []string) {
	const members = 3
	count, rest, span := number(arguments[0]), seconds(arguments[1]), seconds(arguments[2])
	before := resident()
	var lists []*memberlist.Memberlist
	for range count {
		c := start(members, io.Discard, nil)
		for _, list := range c.lists[1:] {
			must(list.Join([]string{c.seed()}))
		}
		lists = append(lists, c.lists...)
	}
	time.Sleep(rest)
	begun := now()
	time.Sleep(span)
	cpu := begun.cpu() / begun.wall() * 1e3 / members
	for _, list := range lists {
		if list.NumMembers() != members {
			log.Fatal("a cluster lacks members")
		}
	}
	tell("idle", fields{"cpu_ms": cpu, "memory": (resident() - before) / float64(len(lists))})
}
