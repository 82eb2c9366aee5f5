package main

// #cgo pkg-config: gossip
// #include <gossip/gossip.h>
// #include <stdlib.h>
import "C"

import (
	"errors"
	"sync"
	"unsafe"
)

const (
	timeoutMs      = 10_000
	readyTimeoutMs = 30_000
	maxRequests    = 64 // unanswered requests of one topic; further callers try another server
)

// Node is a member of one pool. A method that waits blocks only its own goroutine.
// Publish, Call and Get may run concurrently, but must have returned before Close.
// Subjects, topics and keys are C strings, so they must not contain a zero byte.
type Node struct {
	node     *C.gossip_t
	pool     *C.gossip_pool_t
	queues   []*C.gossip_queue_t
	handlers sync.WaitGroup
}

// check calls a function of the library, and converts its error.
func check(call func(err **C.gossip_error_t) C.gossip_status_t) error {
	var err *C.gossip_error_t
	status := call(&err)
	if status == C.GOSSIP_OK {
		return nil
	}
	if err == nil {
		return errors.New(C.GoString(C.gossip_status_message(status)))
	}
	defer C.gossip_error_free(err)
	return errors.New(C.GoString(C.gossip_error_message(err)))
}

// The library copies its arguments, so they can stay in Go's memory.
func pointer(data []byte) unsafe.Pointer {
	if len(data) == 0 {
		return nil
	}
	return unsafe.Pointer(&data[0])
}

func cString(text string) *C.char {
	return (*C.char)(pointer([]byte(text + "\x00")))
}

func dataOf(event *C.gossip_event_t) []byte {
	var size C.size_t
	data := C.gossip_event_data(event, &size)
	return C.GoBytes(unsafe.Pointer(data), C.int(size))
}

// Open starts a node. The settings alternate keys and values.
func Open(settings ...string) (*Node, error) {
	// cgo allows no array of pointers to Go's memory. The last element stays NULL.
	texts := make([]*C.char, len(settings)+1)
	for i, text := range settings {
		texts[i] = C.CString(text)
		defer C.free(unsafe.Pointer(texts[i]))
	}
	n := &Node{}
	err := check(func(err **C.gossip_error_t) C.gossip_status_t {
		return C.gossip_open(&texts[0], nil, &n.node, &n.pool, err)
	})
	if err != nil {
		return nil, err
	}
	return n, nil
}

// WaitReady waits until the node has joined and loaded the map, or has found no other member.
func (n *Node) WaitReady() error {
	var readiness C.int32_t
	err := check(func(err **C.gossip_error_t) C.gossip_status_t {
		return C.gossip_pool_wait_ready(n.pool, readyTimeoutMs, &readiness, err)
	})
	if err == nil && readiness == C.GOSSIP_READINESS_INCOMPLETE {
		return errors.New("the node is not ready; its warnings give the reason")
	}
	return err
}

// newQueue starts a goroutine that passes each event of a new queue to handle, which must free it.
func (n *Node) newQueue(handle func(*C.gossip_event_t)) *C.gossip_queue_t {
	var queue *C.gossip_queue_t
	C.gossip_queue_new(10_000, 64<<20, &queue) // fails only for a limit of 0
	n.queues = append(n.queues, queue)
	n.spawn(func() {
		var event *C.gossip_event_t
		for C.gossip_queue_poll(queue, -1, &event) == C.GOSSIP_OK {
			handle(event)
		}
	})
	return queue
}

func (n *Node) spawn(work func()) {
	n.handlers.Add(1)
	go func() {
		defer n.handlers.Done()
		work()
	}()
}

// Subscribe passes the publications under a prefix to receive, in order. It calls lost if some may be missing.
func (n *Node) Subscribe(prefix string, receive func(subject string, data []byte), lost func()) error {
	queue := n.newQueue(func(event *C.gossip_event_t) {
		defer C.gossip_event_free(event)
		switch C.gossip_event_type(event) {
		case C.GOSSIP_EVENT_PUBLICATION:
			receive(C.GoString(C.gossip_event_subject(event)), dataOf(event))
		case C.GOSSIP_EVENT_PUBLICATIONS_LOST:
			lost()
		}
	})
	return check(func(err **C.gossip_error_t) C.gossip_status_t {
		return C.gossip_pool_subscribe(n.pool, cString(prefix), 1, queue, 0, err)
	})
}

// Serve answers each request for a topic in a goroutine of its own.
func (n *Node) Serve(topic string, handle func(request []byte) []byte) error {
	queue := n.newQueue(func(event *C.gossip_event_t) {
		n.spawn(func() {
			defer C.gossip_event_free(event) // fails the request if the reply was too large
			if C.gossip_event_type(event) == C.GOSSIP_EVENT_REQUEST {
				reply := handle(dataOf(event))
				C.gossip_event_reply_bytes(event, pointer(reply), C.size_t(len(reply)))
			}
		})
	})
	return check(func(err **C.gossip_error_t) C.gossip_status_t {
		return C.gossip_pool_serve(n.pool, cString(topic), maxRequests, queue, 0, err)
	})
}

// Publish sends data to all subscribers of a subject.
func (n *Node) Publish(subject string, data []byte) error {
	return check(func(err **C.gossip_error_t) C.gossip_status_t {
		return C.gossip_pool_publish(n.pool, cString(subject), pointer(data), C.size_t(len(data)), timeoutMs, err)
	})
}

// Call returns the reply of any server of a topic.
func (n *Node) Call(topic string, data []byte) ([]byte, error) {
	var reply *C.gossip_event_t
	err := check(func(err **C.gossip_error_t) C.gossip_status_t {
		return C.gossip_pool_call(n.pool, cString(topic), nil, 0, pointer(data), C.size_t(len(data)), timeoutMs, &reply, err)
	})
	if err != nil {
		return nil, err
	}
	defer C.gossip_event_free(reply)
	return dataOf(reply), nil
}

// Get reads a value from this node's copy of the shared map.
func (n *Node) Get(key string) (value []byte, found bool, err error) {
	var status C.gossip_status_t
	size := C.size_t(256)
	for {
		value = make([]byte, size)
		err = check(func(err **C.gossip_error_t) C.gossip_status_t {
			status = C.gossip_pool_get(n.pool, cString(key), pointer(value), size, &size, err)
			return status
		})
		switch status {
		case C.GOSSIP_ERR_BUFFER_TOO_SMALL:
			continue // size is now the length of the value
		case C.GOSSIP_OK:
			return value[:size], true, nil
		case C.GOSSIP_ERR_NOT_FOUND:
			return nil, false, nil
		default:
			return nil, false, err
		}
	}
}

// Close answers the accepted requests, delivers the publications, leaves the pool, and frees the node.
func (n *Node) Close() error {
	err := check(func(err **C.gossip_error_t) C.gossip_status_t { return C.gossip_leave(n.node, timeoutMs, err) })
	for _, queue := range n.queues {
		C.gossip_queue_close(queue)
	}
	n.handlers.Wait()
	for _, queue := range n.queues {
		C.gossip_queue_free(queue)
	}
	C.gossip_free(n.node)
	C.gossip_pool_free(n.pool)
	return err
}
