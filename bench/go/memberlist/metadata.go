package main

import (
	"sync/atomic"

	"github.com/hashicorp/memberlist"
)

// announcer publishes messages as its member's metadata, and passes the new metadata of members to `heard`.
type announcer struct {
	receiver
	meta atomic.Pointer[[]byte]
}

func (a *announcer) NodeMeta(int) []byte {
	if meta := a.meta.Load(); meta != nil {
		return *meta
	}
	return nil
}

func (a *announcer) NotifyJoin(*memberlist.Node)          {}
func (a *announcer) NotifyLeave(*memberlist.Node)         {}
func (a *announcer) NotifyUpdate(member *memberlist.Node) { a.receiver(member.Meta) }

// updater is like broadcaster, for changes of the metadata.
func updater(config *memberlist.Config, heard receiver) func(*memberlist.Memberlist, []byte) {
	a := &announcer{receiver: heard}
	config.Delegate, config.Events = a, a
	return func(list *memberlist.Memberlist, message []byte) {
		a.meta.Store(&message)
		// The call waits until the change has been gossiped.
		go func() { check(list.UpdateNode(0)) }()
	}
}
