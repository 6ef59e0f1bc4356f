package session

import (
	"cmp"
	"encoding/binary"
	"net"
	"sync/atomic"
)

const (
	// recordHeaderBytes is the size of a TLS record's header, which ends with the length of the body.
	recordHeaderBytes = 5
	// maxReadAheadBytes limits the read of a record whose length is not known yet. A heartbeat needs only one read.
	maxReadAheadBytes = 128
)

// recordConn is the connection below TLS. It limits what TLS costs a bridge with thousands of agents:
//   - Reads stop at the end of a large record. crypto/tls never shrinks its input buffer, and reading ahead during a
//     first sync would grow that buffer to several records.
//   - The response to the ClientHello, which is the expensive part of a handshake, needs a slot. The slot is released
//     before the next read or write, so a slow client cannot hold it.
type recordConn struct {
	net.Conn

	handshakeSlots chan struct{}
	// closed is closed if the connection is closed during the handshake.
	closed         <-chan struct{}
	hasClientHello bool
	holdsSlot      atomic.Bool

	header          [recordHeaderBytes]byte
	headerBytesRead int
	unreadBodyBytes int
}

// Read implements net.Conn.
func (c *recordConn) Read(p []byte) (int, error) {
	c.releaseSlot()
	limit := cmp.Or(c.unreadBodyBytes, maxReadAheadBytes)
	n, err := c.Conn.Read(p[:min(len(p), limit)])
	hasRecord := c.advance(p[:n])
	if c.hasClientHello || !hasRecord {
		return n, err
	}

	c.hasClientHello = true
	select {
	case c.handshakeSlots <- struct{}{}:
		c.holdsSlot.Store(true)
		return n, err
	case <-c.closed:
		return 0, net.ErrClosed
	}
}

// advance follows the record boundaries in data, and reports whether data completes a record.
func (c *recordConn) advance(data []byte) (hasRecord bool) {
	for len(data) > 0 {
		if c.unreadBodyBytes == 0 {
			data = c.consumeHeader(data)
			continue
		}
		n := min(len(data), c.unreadBodyBytes)
		data = data[n:]
		c.unreadBodyBytes -= n
		if c.unreadBodyBytes == 0 {
			hasRecord = true
		}
	}
	return hasRecord
}

func (c *recordConn) consumeHeader(data []byte) (rest []byte) {
	n := copy(c.header[c.headerBytesRead:], data)
	c.headerBytesRead += n
	if c.headerBytesRead == recordHeaderBytes {
		c.headerBytesRead = 0
		c.unreadBodyBytes = int(binary.BigEndian.Uint16(c.header[recordHeaderBytes-2:]))
	}
	return data[n:]
}

// Write implements net.Conn.
func (c *recordConn) Write(p []byte) (int, error) {
	c.releaseSlot()
	return c.Conn.Write(p)
}

func (c *recordConn) releaseSlot() {
	if c.holdsSlot.CompareAndSwap(true, false) {
		<-c.handshakeSlots
	}
}
