// The server of bench/c/port.c with euforia/gossip or cmux: euforia|cmux connections|sink|pools PORT POOLS
//
// euforia/gossip can't send a datagram from its port, so there is no echo.
package main

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"reflect"
	"strconv"
	"sync/atomic"
	"unsafe"

	"github.com/euforia/gossip"
	"github.com/soheilhy/cmux"
)

const (
	host     = "127.0.0.1"
	request  = "GET / HTTP/1.1"
	response = "HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nok"
)

var served atomic.Int64

func main() {
	library, work, port := os.Args[1], os.Args[2], os.Args[3]
	var pools []*gossip.Pool
	if library == "cmux" {
		openMux(port)
	} else {
		pools = openNode(work, port, must(strconv.Atoi(os.Args[4])))
	}
	fmt.Printf("{\"addr\": \"%s:%s\"}\n", host, port)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		members := 0
		for _, pool := range pools {
			if seed := lines.Text(); seed != "" {
				must(pool.Join([]string{seed}))
			}
			members += pool.NumMembers()
		}
		fmt.Printf("{\"members\": %d, \"served\": %d}\n", members, served.Load())
	}
}

// openMux tells a pool's prefix from everything else, as a node does.
func openMux(port string) {
	mux := cmux.New(must(net.Listen("tcp", net.JoinHostPort(host, port))))
	go serve(mux.Match(cmux.PrefixMatcher("\xfe\x00")))
	go serve(mux.Match(cmux.Any()))
	go mux.Serve()
}

func openNode(work, port string, count int) (pools []*gossip.Pool) {
	config := gossip.DefaultConfig()
	config.Name, config.BindAddr, config.AdvertiseAddr = port, host, host
	config.BindPort = must(strconv.Atoi(port))
	config.AdvertisePort = config.BindPort
	node := must(gossip.New(config))
	// The package would log network errors through a nil logger.
	logger := reflect.ValueOf(node).Elem().FieldByName("trans").Elem().FieldByName("logger")
	*(**log.Logger)(unsafe.Pointer(logger.UnsafeAddr())) = log.New(io.Discard, "", 0)
	for id := range int32(count) {
		pool := gossip.DefaultLANPoolConfig(id)
		pool.Delegate = silent{}
		node.RegisterPool(pool)
	}
	switch work {
	case "connections":
		go serve(node.ListenTCP())
	case "sink":
		packets := node.UDPPackets()
		go func() {
			for range packets {
				served.Add(1)
			}
		}()
	}
	must(0, node.Start())
	for id := range int32(count) {
		pools = append(pools, node.GetPool(id))
	}
	return pools
}

// serve handles one connection at a time.
func serve(listener net.Listener) {
	buffer := make([]byte, 1024)
	for {
		client := must(listener.Accept())
		// A multiplexer returns the bytes that it has looked at separately.
		if _, err := io.ReadAtLeast(client, buffer, len(request)); err == nil {
			if _, err := io.WriteString(client, response); err == nil {
				served.Add(1)
			}
		}
		client.Close()
	}
}

type silent struct{}

func (silent) NotifyMsg([]byte)              {}
func (silent) NodeMeta(int) []byte           { return nil }
func (silent) LocalState(bool) []byte        { return nil }
func (silent) MergeRemoteState([]byte, bool) {}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
