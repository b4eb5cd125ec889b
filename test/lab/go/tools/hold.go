package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

const (
	holdEvery = 200 * time.Millisecond
	// holdTimeout allows for several retransmissions, so only a connection that hangs counts as timed out.
	holdTimeout = 20 * time.Second
)

// hold opens connections to each target and prints "open". It then sends requests on all of them until SIGTERM, and one
// more afterwards. A broken connection is not reopened. The last line counts the connections by "ok" or their error.
func hold(args []string) error {
	flags := flag.NewFlagSet("hold", flag.ContinueOnError)
	count := flags.Int("count", 1, "connections per target")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() == 0 || *count < 1 {
		return errors.New("usage: tools hold [--count N] ADDRESS:PORT...")
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGINT, syscall.SIGTERM)
	done := make(chan struct{})
	outcomes := map[string]int{}
	var mutex sync.Mutex
	var running sync.WaitGroup
	total := *count * flags.NArg()
	for index := range total {
		conn, err := net.DialTimeout("tcp", flags.Arg(index%flags.NArg()), holdTimeout)
		if err != nil {
			return err
		}
		running.Go(func() {
			// Spread the requests over the interval, so that some are in flight at any moment.
			time.Sleep(holdEvery * time.Duration(index) / time.Duration(total))
			outcome := keepBusy(conn, done)
			mutex.Lock()
			defer mutex.Unlock()
			outcomes[outcome]++
		})
	}
	fmt.Println("open")
	<-stop
	close(done)
	running.Wait()
	return json.NewEncoder(os.Stdout).Encode(outcomes)
}

func keepBusy(conn net.Conn, done <-chan struct{}) string {
	defer conn.Close()
	reader := bufio.NewReader(conn)
	for isLast := false; !isLast; {
		select {
		case <-done:
			isLast = true
		case <-time.After(holdEvery):
		}
		conn.SetDeadline(time.Now().Add(holdTimeout))
		if _, err := exchange(conn, reader, "hello"); err != nil {
			return reason(err)
		}
	}
	return "ok"
}
