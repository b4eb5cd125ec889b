package main

import (
	"bufio"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// answer is the backend's response in every protocol: which pod responded and which client address it saw.
type answer struct {
	Pod      string `json:"pod"`
	Node     string `json:"node"`
	Client   string `json:"client"`
	Protocol string `json:"protocol"`
	// Forwarded is the client address that a proxy reported in the X-Forwarded-For header.
	Forwarded string `json:"forwarded,omitempty"`
	// Echo is the request's text in the line and datagram protocols, so that a reply can be matched to its request.
	Echo string `json:"echo,omitempty"`
}

// answerTo adds the pod's details to the fields that the protocol's server filled in.
func answerTo(client net.Addr, reply answer) []byte {
	host, _, _ := net.SplitHostPort(client.String())
	ip := net.ParseIP(host)
	if v4 := ip.To4(); v4 != nil {
		host = v4.String()
	}
	reply.Pod, reply.Node, reply.Client = os.Getenv("POD_NAME"), os.Getenv("NODE_NAME"), host
	text, _ := json.Marshal(reply)
	return append(text, '\n')
}

// linger is how long the backend keeps serving after SIGTERM, like a server with a preStop hook. Set by LINGER, default 0.
func linger() (time.Duration, error) {
	text := os.Getenv("LINGER")
	if text == "" {
		return 0, nil
	}
	return time.ParseDuration(text)
}

// backend serves HTTP on 8080, and one JSON line per line (TCP) or datagram (UDP) on 9000, until SIGTERM. It
// discards what it receives on 9001.
func backend() error {
	failed := make(chan error, 5)
	wait, err := linger()
	if err != nil {
		return err
	}
	asked := make(chan os.Signal, 1)
	signal.Notify(asked, syscall.SIGTERM)
	go func() {
		<-asked
		time.Sleep(wait)
		failed <- nil
	}()
	lines, err := net.Listen("tcp", ":9000")
	if err != nil {
		return err
	}
	datagrams, err := net.ListenPacket("udp", ":9000")
	if err != nil {
		return err
	}
	discard, err := net.Listen("tcp", ":9001")
	if err != nil {
		return err
	}
	go func() { failed <- serveEach(discard, func(conn net.Conn) { io.Copy(io.Discard, conn) }) }()
	go func() { failed <- serveEach(lines, answerLines) }()
	go func() { failed <- serveDatagrams(datagrams) }()
	server := &http.Server{Addr: ":8080", ReadHeaderTimeout: 5 * time.Second, Handler: http.HandlerFunc(serveHTTP)}
	go func() { failed <- server.ListenAndServe() }()
	return <-failed
}

type tcpAddress string

func (tcpAddress) Network() string  { return "tcp" }
func (a tcpAddress) String() string { return string(a) }

func serveHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	w.Write(answerTo(tcpAddress(r.RemoteAddr), answer{Protocol: "http", Forwarded: r.Header.Get("X-Forwarded-For")}))
}

// serveEach handles each connection in its own goroutine, and closes it afterwards.
func serveEach(listener net.Listener, handle func(net.Conn)) error {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer conn.Close()
			handle(conn)
		}()
	}
}

func answerLines(conn net.Conn) {
	for scanner := bufio.NewScanner(conn); scanner.Scan(); {
		if _, err := conn.Write(answerTo(conn.RemoteAddr(), answer{Protocol: "tcp", Echo: scanner.Text()})); err != nil {
			return
		}
	}
}

func serveDatagrams(conn net.PacketConn) error {
	buffer := make([]byte, 2048)
	for {
		n, from, err := conn.ReadFrom(buffer)
		if err != nil {
			return err
		}
		conn.WriteTo(answerTo(from, answer{Protocol: "udp", Echo: string(buffer[:n])}), from)
	}
}
