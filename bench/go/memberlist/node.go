package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/hashicorp/memberlist"
)

// node runs one node until its input ends. cases/processes.py describes the dialogue.
func node(arguments []string) {
	c := start(1, io.Discard, func(_ int, config *memberlist.Config) {
		config.Name = arguments[0]
		if slices.Contains(arguments[1:], "encrypted") {
			config.SecretKey = bytes.Repeat([]byte{7}, 32)
		}
	})
	fmt.Printf("{\"addr\": \"%s\"}\n", c.seed())
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if seed := lines.Text(); seed != "" {
			_, _ = c.lists[0].Join([]string{seed})
		}
		fmt.Printf("{\"members\": %d}\n", c.lists[0].NumMembers())
	}
}
