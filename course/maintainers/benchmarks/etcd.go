// A load generator for etcd, used by `make compare PART=store`. Like redis-benchmark, it opens one
// connection for each client. It prints the operations per second, and the maximum latency in
// milliseconds.
//
//	etcd-load ENDPOINT set|get CLIENTS REQUESTS
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const (
	keyCount    = 1000
	valueBytes  = 100
	dialTimeout = 5 * time.Second
)

var value = strings.Repeat("x", valueBytes)

// sendRequest puts or gets a random key, and returns the latency. It exits on any error.
func sendRequest(ctx context.Context, client *clientv3.Client, isPut bool) time.Duration {
	start := time.Now()
	key := fmt.Sprintf("key:%012d", rand.Intn(keyCount))
	var err error
	if isPut {
		_, err = client.Put(ctx, key, value)
	} else {
		_, err = client.Get(ctx, key)
	}
	if err != nil {
		log.Fatal(err)
	}
	return time.Since(start)
}

func main() {
	config := clientv3.Config{Endpoints: []string{os.Args[1]}, DialTimeout: dialTimeout}
	isPut := os.Args[2] == "set"
	clientCount, _ := strconv.Atoi(os.Args[3])
	requestCount, _ := strconv.Atoi(os.Args[4])
	requestsPerClient := requestCount / clientCount

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var connected, finished sync.WaitGroup
	startSignal := make(chan struct{})
	maxLatencyByClient := make([]time.Duration, clientCount)
	for id := 0; id < clientCount; id++ {
		client, err := clientv3.New(config)
		if err != nil {
			log.Fatal(err)
		}
		connected.Add(1)
		finished.Add(1)
		go func(id int) {
			defer finished.Done()
			// The first request opens the connection, so it is not measured.
			sendRequest(ctx, client, isPut)
			connected.Done()
			<-startSignal
			for i := 0; i < requestsPerClient; i++ {
				latency := sendRequest(ctx, client, isPut)
				if latency > maxLatencyByClient[id] {
					maxLatencyByClient[id] = latency
				}
			}
		}(id)
	}

	connected.Wait()
	start := time.Now()
	close(startSignal)
	finished.Wait()
	throughput := float64(requestsPerClient*clientCount) / time.Since(start).Seconds()

	var maxLatency time.Duration
	for _, latency := range maxLatencyByClient {
		if latency > maxLatency {
			maxLatency = latency
		}
	}
	fmt.Printf("%.0f %.1f\n", throughput, float64(maxLatency.Microseconds())/1000)
}
