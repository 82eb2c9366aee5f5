package main

import (
	"encoding/binary"
	"encoding/hex"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

// receiver passes each message to a function, and has nothing to say.
type receiver func([]byte)

func (r receiver) NotifyMsg(message []byte)      { r(message) }
func (receiver) NodeMeta(int) []byte             { return nil }
func (receiver) LocalState(bool) []byte          { return nil }
func (receiver) MergeRemoteState([]byte, bool)   {}
func (receiver) GetBroadcasts(int, int) [][]byte { return nil }

// messages does what c/messages.c does, with SendReliable. That call doesn't wait for the
// receiver, so a message counts as in flight until NotifyMsg has it.
func messages(arguments []string) {
	inFlight, span := number(arguments[2]), seconds(arguments[3]).Seconds()
	epoch := time.Now()
	var oneWay atomic.Int64
	arrived := make(chan struct{}, inFlight)
	c := start(2, io.Discard, func(_ int, config *memberlist.Config) {
		config.Delegate = receiver(func(message []byte) {
			oneWay.Add(int64(time.Since(epoch)) - int64(binary.NativeEndian.Uint64(message)))
			arrived <- struct{}{}
		})
		config.EnableCompression = arguments[0] != "uncompressed"
	})
	must(c.lists[1].Join([]string{c.seed()}))
	to := c.lists[0].LocalNode()

	run := func(span float64) float64 {
		var done atomic.Int64
		var senders sync.WaitGroup
		begun := now()
		for range inFlight {
			senders.Go(func() {
				message := must(hex.DecodeString(arguments[1]))
				for {
					binary.NativeEndian.PutUint64(message, uint64(time.Since(epoch)))
					check(c.lists[1].SendReliable(to, message))
					<-arrived
					done.Add(1)
					if begun.wall() >= span {
						return
					}
				}
			})
		}
		senders.Wait()
		return float64(done.Load())
	}
	run(span / 5)
	oneWay.Store(0)
	begun := now()
	done := run(span)
	tell("messages", fields{
		"rate":    done / begun.wall(),
		"cpu_us":  begun.cpu() * 1e6 / done,
		"one_way": float64(oneWay.Load()) / 1e9 / done,
	})
}
