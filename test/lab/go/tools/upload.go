package main

import (
	"errors"
	"fmt"
	"net"
	"time"
)

const uploadTime = time.Second

// upload sends to the backend's discard port for one second, and prints the throughput in Mbit/s.
func upload(args []string) error {
	if len(args) != 1 {
		return errors.New("usage: tools upload ADDRESS:PORT")
	}
	conn, err := net.DialTimeout("tcp", args[0], 5*time.Second)
	if err != nil {
		return err
	}
	defer conn.Close()
	block := make([]byte, 1<<18)
	sent, start := 0, time.Now()
	conn.SetDeadline(start.Add(10 * uploadTime))
	for time.Since(start) < uploadTime {
		n, err := conn.Write(block)
		if err != nil {
			return err
		}
		sent += n
	}
	_, err = fmt.Println(float64(sent) * 8e-6 / time.Since(start).Seconds())
	return err
}
