package storetest

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
)

// FaultMessage is the message of every injected server error.
const FaultMessage = "said by the test"

// Fault describes how a statement fails.
type Fault struct {
	Name string
	// ErrorNumber is the MySQL error to return, or whose equivalent to return. If it is 0, the connection is closed
	// instead.
	ErrorNumber uint16
	// RollsBack is true if the server rolls back the transaction with this error.
	RollsBack bool
	// DisconnectAfterExecution closes the connection after the server has executed the statement, so that the response
	// is lost.
	DisconnectAfterExecution bool
	// InterruptsResult returns the error after the rows of a query. It is only for statements that return rows.
	InterruptsResult bool
}

// TransientFaults returns the faults that a retry can overcome. They are server errors that the statement did not
// cause, and connections that are lost before or after the statement takes effect.
func TransientFaults() []Fault {
	return []Fault{
		{
			Name:        "1213 deadlock",
			ErrorNumber: 1213,
			RollsBack:   true,
		}, {Name: "1205 lock wait timeout", ErrorNumber: 1205}, {Name: "1290 read-only option", ErrorNumber: 1290},
		{Name: "1836 read-only mode", ErrorNumber: 1836}, {Name: "1792 read-only transaction", ErrorNumber: 1792}, {
			Name:        "3101 group replication",
			ErrorNumber: 3101,
			RollsBack:   true,
		},
		{Name: "connection lost before it"}, {Name: "connection lost after it", DisconnectAfterExecution: true},
	}
}

// FaultProxy is a proxy for a real server that records statements and makes one of them fail. It ignores statements
// that set up a connection. It supports the protocols of MySQL and PostgreSQL without TLS or compression, with one
// statement at a time on each connection.
type FaultProxy struct {
	// DB is the database, with a DSN that points to the proxy.
	DB *DB

	listener   net.Listener
	serverAddr string
	wg         sync.WaitGroup

	mu                     sync.Mutex
	conns                  map[net.Conn]bool
	failingStatementNumber int // 0 disables fault injection
	fault                  Fault
	statements             []string
}

// NewFaultProxy starts a proxy for the database, and stops it when the test ends.
func (d *DB) NewFaultProxy(t testing.TB) *FaultProxy {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &FaultProxy{listener: listener, serverAddr: d.Address(t), conns: map[net.Conn]bool{},
		DB: d.WithAddress(t, listener.Addr().String())}
	f.wg.Go(f.accept)
	t.Cleanup(func() {
		_ = listener.Close()
		f.mu.Lock()
		for c := range f.conns {
			_ = c.Close()
		}
		f.mu.Unlock()
		f.wg.Wait()
	})
	return f
}

// InjectFault resets the recorded statements, and makes the nth statement fail with fault. If n is 0, no statement
// fails.
func (f *FaultProxy) InjectFault(n int, fault Fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failingStatementNumber, f.fault, f.statements = n, fault, nil
}

// Statements returns the SQL statements that the proxy has received since the last call of InjectFault.
func (f *FaultProxy) Statements() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]string{}, f.statements...)
}

func (f *FaultProxy) accept() {
	for {
		client, err := f.listener.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", f.serverAddr)
		if err != nil {
			_ = client.Close()
			continue
		}
		f.mu.Lock()
		f.conns[client], f.conns[server] = true, true
		f.mu.Unlock()
		c := &proxyConn{FaultProxy: f, client: client, server: server}
		f.wg.Go(c.forwardResponses)
		if f.DB.IsPostgres {
			f.wg.Go(c.forwardPostgresRequests)
		} else {
			f.wg.Go(c.forwardRequests)
		}
	}
}

// proxyConn is one connection through the proxy.
type proxyConn struct {
	*FaultProxy
	client, server net.Conn

	mu sync.Mutex
	// intercept, if set, receives the server's packets until it returns true. That packet is not forwarded.
	intercept func(packet []byte) bool
}

func (c *proxyConn) close() {
	c.FaultProxy.mu.Lock()
	delete(c.conns, c.client)
	delete(c.conns, c.server)
	c.FaultProxy.mu.Unlock()
	_, _ = c.client.Close(), c.server.Close()
}

// forwardResponses copies the server's packets to the client.
func (c *proxyConn) forwardResponses() {
	defer c.close()
	read := readPacket
	if c.DB.IsPostgres {
		read = func(r io.Reader) ([]byte, error) { return readPostgresMessage(r, 1) }
	}
	for {
		p, err := read(c.server)
		if err != nil {
			return
		}
		c.mu.Lock()
		isIntercepted := c.intercept != nil && c.intercept(p)
		if isIntercepted {
			c.intercept = nil
		}
		c.mu.Unlock()
		if isIntercepted {
			continue
		}
		if _, err := c.client.Write(p); err != nil {
			return
		}
	}
}

// forwardRequests copies the client's packets to the server, and injects the fault.
func (c *proxyConn) forwardRequests() {
	defer c.close()
	for {
		p, err := readPacket(c.client)
		if err != nil {
			return
		}
		fault, fails := c.recordStatement(p)
		switch {
		case !fails:
			_, err = c.server.Write(p)
		case fault.DisconnectAfterExecution:
			c.interceptResponse(c.close)
			_, err = c.server.Write(p)
		case fault.InterruptsResult:
			c.interruptResult(fault.ErrorNumber)
			_, err = c.server.Write(p)
		case fault.RollsBack:
			c.interceptResponse(func() { _, _ = c.client.Write(errorPacket(fault.ErrorNumber)) })
			_, err = c.server.Write(encodePacket(0, append([]byte{comQuery}, "ROLLBACK"...)))
		case fault.ErrorNumber != 0:
			_, err = c.client.Write(errorPacket(fault.ErrorNumber))
		default:
			return
		}
		if err != nil {
			return
		}
	}
}

// interceptResponse calls handler instead of forwarding the server's next packet.
func (c *proxyConn) interceptResponse(handler func()) {
	c.interceptPacket(func([]byte) bool { return true }, func([]byte) { handler() })
}

// interceptPacket calls handler instead of forwarding the server's first packet that matches.
func (c *proxyConn) interceptPacket(matches func(packet []byte) bool, handler func(packet []byte)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.intercept = func(packet []byte) bool {
		if !matches(packet) {
			return false
		}
		handler(packet)
		return true
	}
}

// interruptResult replaces the packet that ends the next response with an error. The driver negotiates
// CLIENT_DEPRECATE_EOF, so no EOF packet precedes the rows.
func (c *proxyConn) interruptResult(errorNumber uint16) {
	const eofHeader, errHeader = 0xfe, 0xff
	c.interceptPacket(func(p []byte) bool { return p[4] == eofHeader || p[4] == errHeader }, func(last []byte) {
		replacement := errorPacket(errorNumber)
		replacement[3] = last[3] // Keep the sequence number.
		_, _ = c.client.Write(replacement)
	})
}

const comQuery = 3

// recordStatement records a query packet, and reports whether it is the statement that must fail.
func (f *FaultProxy) recordStatement(p []byte) (Fault, bool) {
	const header = 4
	if p[3] != 0 || len(p) <= header || p[header] != comQuery {
		return Fault{}, false
	}
	text := string(p[header+1:])
	if strings.HasPrefix(text, "SET ") || strings.HasPrefix(text, "SELECT @@") {
		return Fault{}, false
	}
	return f.record(text)
}

func (f *FaultProxy) record(text string) (Fault, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.statements = append(f.statements, text)
	return f.fault, f.failingStatementNumber > 0 && len(f.statements) == f.failingStatementNumber
}

func readPacket(r io.Reader) ([]byte, error) {
	header := make([]byte, 4)
	if _, err := io.ReadFull(r, header); err != nil {
		return nil, err
	}
	n := int(header[0]) | int(header[1])<<8 | int(header[2])<<16
	p := make([]byte, 4+n)
	copy(p, header)
	_, err := io.ReadFull(r, p[4:])
	return p, err
}

func encodePacket(sequence byte, body []byte) []byte {
	return append([]byte{byte(len(body)), byte(len(body) >> 8), byte(len(body) >> 16), sequence}, body...)
}

// errorPacket returns an ERR packet that responds to a statement.
func errorPacket(number uint16) []byte {
	body := binary.LittleEndian.AppendUint16([]byte{0xff}, number)
	return encodePacket(1, append(body, "#HY000"+FaultMessage...))
}
