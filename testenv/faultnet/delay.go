package faultnet

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// maxChunksInTransit is the window of one direction of a connection.
const maxChunksInTransit = 1024

// delayLine delivers the chunks of one direction in order, each after its own delay.
type delayLine struct {
	connection *connection
	to         net.Conn
	count      *atomic.Int64
	chunks     chan delayedChunk
	inTransit  sync.WaitGroup
}

type delayedChunk struct {
	content []byte
	dueAt   time.Time
}

func startDelayLine(c *connection, to net.Conn, count *atomic.Int64) *delayLine {
	l := &delayLine{connection: c, to: to, count: count, chunks: make(chan delayedChunk, maxChunksInTransit)}
	go func() {
		for chunk := range l.chunks {
			if c.sleep(time.Until(chunk.dueAt)) {
				l.write(chunk.content)
			}
			l.inTransit.Done()
		}
	}()
	return l
}

// send delivers a chunk. Without a delay it buffers nothing, so that backpressure reaches the sender.
func (l *delayLine) send(content []byte, delay time.Duration) {
	if delay == 0 {
		l.inTransit.Wait()
		l.write(content)
		return
	}
	l.inTransit.Add(1)
	l.chunks <- delayedChunk{bytes.Clone(content), time.Now().Add(delay)}
}

func (l *delayLine) write(content []byte) {
	n, err := l.to.Write(content)
	if l.count.Add(int64(n)); err != nil {
		l.connection.close()
	}
}

// close waits for the chunks in transit.
func (l *delayLine) close() {
	close(l.chunks)
	l.inTransit.Wait()
}
