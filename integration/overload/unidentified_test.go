package overload

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/limits"
)

// preface is the HTTP/2 connection preface followed by an empty SETTINGS frame.
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\x00\x00\x00\x04\x00\x00\x00\x00\x00"

func (p *fixture) unidentifiedCases() []limitCase {
	return []limitCase{
		{"UnauthenticatedConnections", p.openSilentConnections, []string{"the oldest were closed"}},
		{"UnauthenticatedBytes", p.pingFlooder(1), []string{"1 of 1 were closed"}},
		{"TotalUnauthenticatedBytes",
			p.pingFlooder(10 * limits.TotalUnauthenticatedBytes / limits.UnauthenticatedBytes / 4),
			[]string{"were closed"}},
		{"AuthenticationTimeout", p.holdSilentConnection, []string{"it was closed"}},
	}
}

// openSilentConnections opens ten times the allowed number of connections and sends nothing.
func (p *fixture) openSilentConnections(ctx context.Context) (string, error) {
	const maxOpen = 2 * limits.UnauthenticatedConnections // keeps the test within its own limit on open files
	var open []net.Conn
	defer func() {
		for _, c := range open {
			_ = c.Close()
		}
	}()
	for range 10 * limits.UnauthenticatedConnections {
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", p.Bridges[0].Agents)
		if err != nil {
			return "", err
		}
		if open = append(open, c); len(open) > maxOpen {
			_ = open[0].Close()
			open = open[1:]
		}
	}
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.Bridges[0].PID))
	if maxFiles := limits.UnauthenticatedConnections + 200; len(files) > maxFiles {
		return fmt.Sprintf("the bridge has %d open files", len(files)), err
	}
	return "the oldest were closed", err
}

func isTimeout(err error) bool {
	timeout := net.Error(nil)
	return errors.As(err, &timeout) && timeout.Timeout()
}

// pingFlooder returns a function that opens count connections. Each sends ten times the bytes allowed before
// authentication.
func (p *fixture) pingFlooder(count int) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		var group errgroup.Group
		for range count {
			group.Go(func() error {
				if err := floodPings(ctx, p.Bridges[0].Agents); isTimeout(err) {
					return fmt.Errorf("a connection stays: %w", err)
				}
				return nil // the bridge closed the connection
			})
		}
		return fmt.Sprintf("%d of %d were closed", count, count), group.Wait()
	}
}

// floodPings sends pings without authenticating, and returns why the connection ended.
func floodPings(ctx context.Context, address string) error {
	config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}
	c, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(3 * limits.AuthenticationTimeout))
	if _, err := io.WriteString(c, preface); err != nil {
		return err
	}
	ping := append([]byte{0, 0, 8, 6, 0, 0, 0, 0, 0}, make([]byte, 8)...)
	for sent := 0; sent < 10*limits.UnauthenticatedBytes; sent += len(ping) {
		if _, err := c.Write(ping); err != nil {
			return err
		}
	}
	_, err = io.Copy(io.Discard, c)
	return err
}

// holdSilentConnection sends nothing until the connection is closed, or for ten times the allowed time.
func (p *fixture) holdSilentConnection(ctx context.Context) (string, error) {
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", p.Bridges[0].Agents)
	if err != nil {
		return "", err
	}
	defer func() { _ = c.Close() }()
	_ = c.SetReadDeadline(time.Now().Add(10 * limits.AuthenticationTimeout))
	if _, err := c.Read(make([]byte, 1)); isTimeout(err) {
		return "it stays", nil
	}
	return "it was closed", nil
}
