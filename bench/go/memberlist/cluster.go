package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
)

type cluster struct{ lists []*memberlist.Memberlist }

// start makes so many nodes that know nothing of each other yet.
func start(count int, logs io.Writer, adapt func(number int, config *memberlist.Config)) *cluster {
	c := &cluster{}
	for number := range count {
		config := memberlist.DefaultLANConfig()
		config.Name = name(number)
		config.BindAddr, config.AdvertiseAddr = "127.0.0.1", "127.0.0.1"
		config.BindPort, config.AdvertisePort = 0, 0
		config.Logger = log.New(logs, config.Name+" ", 0)
		if adapt != nil {
			adapt(number, config)
		}
		c.lists = append(c.lists, must(memberlist.Create(config)))
	}
	return c
}

func (c *cluster) seed() string { return c.lists[0].LocalNode().FullAddress().Addr }

func name(number int) string { return fmt.Sprintf("node-%04d", number) }

type since struct {
	at   time.Time
	used float64
}

func now() since { return since{time.Now(), used()} }

func (s since) wall() float64 { return time.Since(s.at).Seconds() }
func (s since) cpu() float64  { return used() - s.used }

// timeOfDay is the seconds since 1970, for times that are compared between processes.
func timeOfDay() float64 { return float64(time.Now().UnixMicro()) / 1e6 }

// used is the processor time of all threads so far.
func used() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}

// resident is how many bytes of memory this process has.
func resident() float64 {
	for _, line := range strings.Split(string(must(os.ReadFile("/proc/self/status"))), "\n") {
		if rest, ok := strings.CutPrefix(line, "VmRSS:"); ok {
			return must(strconv.ParseFloat(strings.Fields(rest)[0], 64)) * 1024
		}
	}
	return 0
}

func number(text string) int { return must(strconv.Atoi(text)) }

func seconds(text string) time.Duration {
	return time.Duration(must(strconv.ParseFloat(text, 64)) * float64(time.Second))
}
