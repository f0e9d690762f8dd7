// Embeds a node with the settings of its environment, and increments a counter. shipping.py builds and runs it.
package main

/*
#cgo pkg-config: coterie
#include <coterie/coterie.h>
*/
import "C"

import (
	"fmt"
	"runtime"
)

func must(code C.int) {
	if code != C.COTERIE_OK {
		panic(C.GoString(C.coterie_why()))
	}
}

func numberOf(call *C.coterie_call) uint64 {
	defer C.coterie_call_free(call)
	must(C.coterie_call_wait(call))
	return uint64(C.coterie_call_number(call))
}

func main() {
	runtime.LockOSThread()
	options := C.coterie_options_new()
	must(C.coterie_options_read_environment(options))
	var node *C.coterie_node
	must(C.coterie_node_start(options, &node))
	numberOf(C.coterie_node_wait_ready(node, 60000))
	fmt.Println("start", numberOf(C.coterie_kv_add(node, C.CString("starts"), 1, 0)))
	must(C.coterie_node_close(node))
}
