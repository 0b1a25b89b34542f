package lab

// The Go side of `make compare PART=rpc`. tools/compare adds this file to the Go lab's labrpc
// package. It measures how long RPCs take on a reliable network.

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

const compareRPCCount = 100000

// timeRPCs divides the RPCs among concurrent callers, and prints a result line like the lab's.
func timeRPCs(t *testing.T, callers int) {
	net := MakeNetwork()
	defer net.Cleanup()
	server := MakeServer()
	server.AddService(MakeService(&JunkServer{}))
	net.AddServer("server", server)

	start := time.Now()
	var wg sync.WaitGroup
	for caller := 0; caller < callers; caller++ {
		endpoint := net.MakeEnd(caller)
		net.Connect(caller, "server")
		net.Enable(caller, true)
		wg.Add(1)
		go func() {
			defer wg.Done()
			for i := 0; i < compareRPCCount/callers; i++ {
				reply := ""
				if !endpoint.Call("JunkServer.Handler2", 111, &reply) || reply != "handler2-111" {
					t.Error("wrong reply")
					return
				}
			}
		}()
	}
	wg.Wait()
	seconds := time.Since(start).Seconds()
	fmt.Printf("  ... Passed --  %.3f  1 %d %d\n", seconds, compareRPCCount, compareRPCCount)
}

func TestCompareSequential(t *testing.T) { timeRPCs(t, 1) }

func TestCompareTwentyCallers(t *testing.T) { timeRPCs(t, 20) }
