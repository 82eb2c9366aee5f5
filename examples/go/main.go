// A member in Go, on the C library. It serves the topic "shout", and prints the publications under "room:".
//
//	export PKG_CONFIG_PATH=$HOME/.local/lib/pkgconfig LD_LIBRARY_PATH=$HOME/.local/lib
//	go run . ada 7001
//	go run . bob 7002 127.0.0.1:7001
//
// Then type "publish room:42 hello", "call shout hello" or "get KEY". Ctrl-D, Ctrl-C and SIGTERM make it leave.
package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 {
		log.Fatal("usage: member NAME PORT [SEED...]")
	}
	node, err := Open("name", os.Args[1], "bind_addr", "127.0.0.1", "bind_port", os.Args[2],
		"seeds", strings.Join(os.Args[3:], ","), "map_size", "64MiB")
	if err != nil {
		log.Fatal(err)
	}
	err = run(node)
	if closeErr := node.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		log.Fatal(err)
	}
}

func run(node *Node) error {
	if err := node.WaitReady(); err != nil {
		return err
	}
	stopping, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := node.Serve("shout", bytes.ToUpper); err != nil {
		return err
	}
	receive := func(subject string, data []byte) { fmt.Printf("publication %q %q\n", subject, data) }
	lost := func() { fmt.Println("publications lost") } // a real program reloads its data here
	if err := node.Subscribe("room:", receive, lost); err != nil {
		return err
	}
	fmt.Println("ready")

	input, lines := bufio.NewScanner(os.Stdin), make(chan string)
	input.Buffer(nil, 2<<20) // room for the largest publication
	go func() {
		defer close(lines)
		for input.Scan() {
			lines <- input.Text()
		}
	}()
	for stopping.Err() == nil {
		select {
		case <-stopping.Done():
		case line, isOpen := <-lines:
			if !isOpen {
				return input.Err()
			}
			if err := execute(node, line); err != nil {
				fmt.Println("error:", err)
			}
		}
	}
	return nil
}

func execute(node *Node, line string) error {
	command, rest, _ := strings.Cut(line, " ")
	name, text, _ := strings.Cut(rest, " ")
	switch command {
	case "publish":
		return node.Publish(name, []byte(text))
	case "call":
		reply, err := node.Call(name, []byte(text))
		if err == nil {
			fmt.Printf("reply %q\n", reply)
		}
		return err
	case "get":
		value, found, err := node.Get(name)
		if found {
			fmt.Printf("value %q\n", value)
		} else if err == nil {
			fmt.Println("no value")
		}
		return err
	}
	return fmt.Errorf("unknown command %q; use publish, call or get", command)
}
