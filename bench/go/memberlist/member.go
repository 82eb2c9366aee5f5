package main

import (
	"fmt"
	"io"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
)

// observer prints what happens to members.
type observer struct{}

func report(what, name string) {
	fmt.Printf("%.6f %s %s\n", timeOfDay(), what, name)
}

func (observer) NotifyJoin(node *memberlist.Node)  { report("join", node.Name) }
func (observer) NotifyLeave(node *memberlist.Node) { report("leave", node.Name) }
func (observer) NotifyUpdate(*memberlist.Node)     {}

// Write receives memberlist's log, the only place where it reports a suspicion.
func (observer) Write(line []byte) (int, error) {
	if _, rest, ok := strings.Cut(string(line), "memberlist: Suspect "); ok {
		report("suspect", strings.Fields(rest)[0])
	}
	return len(line), nil
}

// member runs one member until its input ends. harness/members.py describes its output.
func member(arguments []string) {
	address, seed := must(netip.ParseAddrPort(arguments[1])), arguments[2]
	config := memberlist.DefaultLANConfig()
	config.Name = arguments[0]
	config.BindAddr, config.BindPort = address.Addr().String(), int(address.Port())
	config.AdvertiseAddr, config.AdvertisePort = config.BindAddr, config.BindPort
	config.Events = observer{}
	config.LogOutput = observer{}

	list := must(memberlist.Create(config))
	for ; seed != arguments[1]; time.Sleep(200 * time.Millisecond) {
		if _, err := list.Join([]string{seed}); err == nil {
			break
		}
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
}
