package main

// #cgo pkg-config: gossip
// #include <gossip/gossip.h>
// #include <stdlib.h>
import "C"

import (
	"errors"
	"os"
	"runtime/cgo"
	"sync"
	"syscall"
	"unsafe"
)

const (
	application = "example" // choose your own name; processes with the same name form a pool
	timeoutMs   = 10_000
	maxRequests = 64 // unanswered requests of one topic; further callers try another server
)

type status = C.gossip_status_t
type errOut = **C.gossip_error_t

// Node is a member of one pool. Its methods wait in Go, because each call that waits in C would hold a thread.
// Publish, Call and the methods of the map may run concurrently, but must have returned before Close.
// Subjects, topics and keys are C strings, so they must not contain a zero byte.
type Node struct {
	pool     *C.gossip_pool_t
	results  *C.gossip_queue_t
	queues   []*C.gossip_queue_t
	handlers sync.WaitGroup
}

// check calls a function of the library, and converts its error.
func check(call func(err errOut) status) error {
	var err *C.gossip_error_t
	if call(&err) == C.GOSSIP_OK {
		return nil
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

func cString(text string) *C.char { return (*C.char)(pointer([]byte(text + "\x00"))) }

func dataOf(event *C.gossip_event_t) []byte {
	var size C.size_t
	data := C.gossip_event_data(event, &size)
	return C.GoBytes(unsafe.Pointer(data), C.int(size))
}

// Open makes this process a worker. The settings alternate keys and values, and override variables such as GOSSIP_SEEDS.
func Open(settings ...string) (*Node, error) {
	// cgo allows no array of pointers to Go's memory. The last element stays NULL.
	texts := make([]*C.char, len(settings)+1)
	for i, text := range settings {
		texts[i] = C.CString(text)
		defer C.free(unsafe.Pointer(texts[i]))
	}
	n := &Node{}
	err := check(func(err errOut) status {
		return C.gossip_connect(cString(application), &texts[0], nil, 0, &n.pool, err)
	})
	if err == nil {
		err = n.newQueue(nil, func(queue *C.gossip_queue_t) error { n.results = queue; return nil })
	}
	if err != nil {
		C.gossip_pool_free(n.pool)
		return nil, err
	}
	return n, nil
}

// newQueue calls attach with a new queue. Its results go to await, and other events to handle, which frees them.
func (n *Node) newQueue(handle func(*C.gossip_event_t), attach func(*C.gossip_queue_t) error) error {
	wake, writer, err := os.Pipe()
	if err != nil {
		return err
	}
	defer writer.Close() // the queue keeps a duplicate
	var queue *C.gossip_queue_t
	C.gossip_queue_new(10_000, 64<<20, &queue) // fails only for a limit of 0
	if fd := int(writer.Fd()); syscall.SetNonblock(fd, true) != nil || C.gossip_queue_set_wake_fd(queue, C.int(fd), nil) != C.GOSSIP_OK {
		C.gossip_queue_free(queue)
		wake.Close()
		return syscall.EMFILE
	}
	n.queues = append(n.queues, queue)
	n.spawn(func() {
		defer wake.Close()
		for {
			var event *C.gossip_event_t
			switch polled := C.gossip_queue_poll(queue, 0, &event); {
			case polled == C.GOSSIP_ERR_AGAIN:
				wake.Read(make([]byte, 64))
			case polled != C.GOSSIP_OK:
				return
			case C.gossip_event_type(event) == C.GOSSIP_EVENT_RESULT:
				cgo.Handle(C.gossip_event_tag(event)).Value().(chan *C.gossip_event_t) <- event
			default:
				handle(event)
			}
		}
	})
	return attach(queue)
}

func (n *Node) spawn(work func()) {
	n.handlers.Add(1)
	go func() { defer n.handlers.Done(); work() }()
}

// await starts an asynchronous call, and waits for the one result with its tag. read may be nil.
func await(start func(tag C.uint64_t, err errOut) status, read func(*C.gossip_event_t)) error {
	result := make(chan *C.gossip_event_t, 1)
	tag := cgo.NewHandle(result)
	defer tag.Delete()
	if err := check(func(err errOut) status { return start(C.uint64_t(tag), err) }); err != nil {
		return err
	}
	event := <-result
	defer C.gossip_event_free(event)
	err := check(func(err errOut) status { return C.gossip_event_result(event, err) })
	if err == nil && read != nil {
		read(event)
	}
	return err
}

// WaitReady waits until the node has joined and loaded the map, or has found no other member.
func (n *Node) WaitReady() error {
	var readiness C.int32_t
	err := await(func(tag C.uint64_t, err errOut) status {
		return C.gossip_pool_wait_ready_async(n.pool, 3*timeoutMs, n.results, tag, err)
	}, func(event *C.gossip_event_t) { readiness = C.gossip_event_readiness(event) })
	if readiness == C.GOSSIP_READINESS_INCOMPLETE {
		return errors.New("the node is not ready; its warnings give the reason")
	}
	return err
}

// Subscribe passes the publications under a prefix to receive, in order. It calls lost if some may be missing.
func (n *Node) Subscribe(prefix string, receive func(subject string, data []byte), lost func()) error {
	return n.newQueue(func(event *C.gossip_event_t) {
		defer C.gossip_event_free(event)
		switch C.gossip_event_type(event) {
		case C.GOSSIP_EVENT_PUBLICATION:
			receive(C.GoString(C.gossip_event_subject(event)), dataOf(event))
		case C.GOSSIP_EVENT_PUBLICATIONS_LOST:
			lost()
		}
	}, func(queue *C.gossip_queue_t) error {
		return await(func(tag C.uint64_t, err errOut) status {
			return C.gossip_pool_subscribe_async(n.pool, cString(prefix), 1, queue, tag, err)
		}, nil)
	})
}

// Serve answers each request for a topic in a goroutine of its own.
func (n *Node) Serve(topic string, handle func(request []byte) []byte) error {
	return n.newQueue(func(event *C.gossip_event_t) {
		n.spawn(func() {
			defer C.gossip_event_free(event) // fails the request if the reply was too large
			if C.gossip_event_type(event) == C.GOSSIP_EVENT_REQUEST {
				reply := handle(dataOf(event))
				C.gossip_event_reply_bytes(event, pointer(reply), C.size_t(len(reply)))
			}
		})
	}, func(queue *C.gossip_queue_t) error {
		return check(func(err errOut) status {
			return C.gossip_pool_serve(n.pool, cString(topic), maxRequests, queue, 0, err)
		})
	})
}

// Publish sends data to all subscribers of a subject.
func (n *Node) Publish(subject string, data []byte) error {
	return await(func(tag C.uint64_t, err errOut) status {
		return C.gossip_pool_publish_async(n.pool, cString(subject), pointer(data), C.size_t(len(data)), timeoutMs, n.results, tag, err)
	}, nil)
}

// Call returns the reply of any server of a topic.
func (n *Node) Call(topic string, data []byte) (reply []byte, err error) {
	err = await(func(tag C.uint64_t, err errOut) status {
		return C.gossip_pool_call_async(n.pool, cString(topic), nil, 0, pointer(data), C.size_t(len(data)), timeoutMs, n.results, tag, err)
	}, func(event *C.gossip_event_t) { reply = dataOf(event) })
	return reply, err
}

// Get reads a value from this node's copy of the shared map.
func (n *Node) Get(key string) (value []byte, found bool, err error) {
	size, result := C.size_t(0), status(C.GOSSIP_ERR_BUFFER_TOO_SMALL)
	for result == C.GOSSIP_ERR_BUFFER_TOO_SMALL {
		value = make([]byte, size)
		result = C.gossip_pool_get(n.pool, cString(key), pointer(value), size, &size, nil)
	}
	if result != C.GOSSIP_OK && result != C.GOSSIP_ERR_NOT_FOUND {
		return nil, false, errors.New(C.GoString(C.gossip_status_message(result)))
	}
	return value[:size], result == C.GOSSIP_OK, nil
}

// Put writes an entry of the shared map. With a map_file, it waits in C until the journal has the entry.
func (n *Node) Put(key string, value []byte) error {
	if len(value) == 0 {
		return n.write(key, pointer([]byte{0}), 0) // a nil pointer would delete the entry
	}
	return n.write(key, pointer(value), len(value))
}

// Delete removes an entry of the shared map.
func (n *Node) Delete(key string) error { return n.write(key, nil, 0) }

func (n *Node) write(key string, value unsafe.Pointer, size int) error {
	return check(func(err errOut) status {
		return C.gossip_pool_put(n.pool, cString(key), value, C.size_t(size), C.GOSSIP_PUT_SHARED, 0, err)
	})
}

// Close answers the accepted requests, delivers the publications, leaves the pool, and frees the node.
func (n *Node) Close() error {
	err := await(func(tag C.uint64_t, err errOut) status {
		return C.gossip_pool_leave_async(n.pool, timeoutMs, n.results, tag, err)
	}, nil)
	for _, queue := range n.queues {
		C.gossip_queue_close(queue)
		defer C.gossip_queue_free(queue)
	}
	n.handlers.Wait()
	C.gossip_pool_free(n.pool)
	return err
}
