// A Go program that contains libgossip.a.
package main

// #cgo pkg-config: gossip-static
// #include <gossip/gossip.h>
import "C"

import "fmt"

func main() {
	fmt.Println(C.GoString(C.gossip_version_string()))
}
