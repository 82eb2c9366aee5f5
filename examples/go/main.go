// A member in Go, on the C library. It serves the topic "shout", and prints the publications under "room:".
//
//	export PKG_CONFIG_PATH=$HOME/.local/lib/pkgconfig LD_LIBRARY_PATH=$HOME/.local/lib
//	go run .    # in each of two terminals
//
// Then type "publish room:42 hello", "call shout hello", "put KEY VALUE", "get KEY" or "delete KEY".
// Ctrl-D, Ctrl-C and SIGTERM make it leave.
package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

func main() {
	node, err := Open()
	if err != nil {
		log.Fatal(err)
	}
	if err, closeErr := run(node), node.Close(); err != nil || closeErr != nil {
		log.Fatalf("%q", fmt.Sprintf("running: %v; leaving: %v", err, closeErr))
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

	reader, writer := io.Pipe() // unlike os.Stdin, it can be closed during a read
	go func() { io.Copy(writer, os.Stdin); writer.Close() }()
	go func() { <-stopping.Done(); writer.Close() }()
	input := bufio.NewScanner(reader)
	input.Buffer(nil, 2<<20) // room for the largest publication
	for input.Scan() && stopping.Err() == nil {
		if output, err := execute(node, input.Text()); err != nil {
			fmt.Printf("error: %q\n", err) // it can contain text from another member
		} else {
			fmt.Print(output)
		}
	}
	return input.Err()
}

func execute(node *Node, line string) (output string, err error) {
	command, rest, _ := strings.Cut(line, " ")
	switch name, text, _ := strings.Cut(rest, " "); command {
	case "publish":
		return "", node.Publish(name, []byte(text))
	case "call":
		reply, err := node.Call(name, []byte(text))
		return fmt.Sprintf("reply %q\n", reply), err
	case "put":
		return "", node.Put(name, []byte(text))
	case "delete":
		return "", node.Delete(name)
	case "get":
		if value, found, err := node.Get(name); found || err != nil {
			return fmt.Sprintf("value %q\n", value), err
		}
		return "no value\n", nil
	}
	return "", fmt.Errorf("unknown command %s; use publish, call, put, get or delete", command)
}
