// A Go application that embeds a node through cgo, receives SIGTERM with os/signal, and then drains the node.
// signals.py describes the dialogue.
package main

/*
#include <signal.h>

#include <coterie/coterie.h>

extern int handle(void*, coterie_item*, coterie_stop*, char*);
*/
import "C"

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

const panickingEntries = 200

var (
	queue     = C.CString("tasks")
	recovered int32
	missing   *int
)

// The main goroutine keeps the process's first thread, where Go blocks all signals while it starts a program.
func init() { runtime.LockOSThread() }

func must(code C.int) {
	if code != C.COTERIE_OK {
		panic(C.GoString(C.coterie_why()))
	}
}

func await(call *C.coterie_call) {
	must(C.coterie_call_wait(call))
	C.coterie_call_free(call)
}

func add(node *C.coterie_node, kind string) {
	await(C.coterie_queue_add(node, queue, C.CString(kind), nil, 0, nil, nil, 0))
}

func readLine() { os.Stdin.Read(make([]byte, 1)) }

// Go turns SIGSEGV into a panic, which works only if the thread does not block that signal.
func dereferenceNil() {
	defer func() {
		if recover() != nil {
			atomic.AddInt32(&recovered, 1)
		}
	}()
	*missing = 1
}

func requireUnblockedSignals() {
	var mask C.sigset_t
	C.pthread_sigmask(C.SIG_SETMASK, nil, &mask)
	if C.sigismember(&mask, C.SIGUSR1) == 1 {
		fmt.Println("a handler has signals blocked")
		os.Exit(1)
	}
}

//export handle
func handle(user unsafe.Pointer, item *C.coterie_item, stop *C.coterie_stop, why *C.char) C.int {
	if C.GoString(item.name) == "panic" {
		requireUnblockedSignals()
		time.Sleep(20 * time.Millisecond) // This spreads the handlers over many starts of programs.
		dereferenceNil()
		return C.COTERIE_DONE
	}
	program := exec.Command("grep", "SigBlk", "/proc/self/status")
	program.Stdout = os.Stdout
	program.Run()
	readLine()
	fmt.Println("handled")
	return C.COTERIE_DONE
}

func main() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	options := C.coterie_options_new()
	must(C.coterie_options_read_environment(options))
	var node *C.coterie_node
	must(C.coterie_node_start(options, &node))
	await(C.coterie_node_wait_ready(node, 60000))
	var worker *C.coterie_subscription
	must(C.coterie_queue_work(node, queue, 4, (*[0]byte)(C.handle), nil, &worker))

	go func() {
		for i := 0; i < panickingEntries; i++ {
			add(node, "panic")
		}
		readLine()
		add(node, "wait")
	}()
	for atomic.LoadInt32(&recovered) < panickingEntries {
		exec.Command("true").Run()
	}
	fmt.Println("ready")
	<-signals
	fmt.Println("draining")
	await(C.coterie_node_passivate(node, 60000))
	must(C.coterie_node_close(node))
}
