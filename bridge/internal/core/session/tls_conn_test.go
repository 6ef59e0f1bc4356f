package session

import (
	"bytes"
	"net"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

type bufferedConn struct {
	net.Conn

	input *bytes.Reader
}

func (c bufferedConn) Read(p []byte) (int, error) { return c.input.Read(p) }

func TestRecordConn_StopsAtRecordsAndHoldsSlotOnlyAfterClientHello(t *testing.T) {
	record := append([]byte{22, 3, 3, 4, 0}, make([]byte, 1024)...)
	slots := make(chan struct{}, 1)
	conn := &recordConn{Conn: bufferedConn{input: bytes.NewReader(bytes.Repeat(record, 3))}, handshakeSlots: slots}

	rest := len(record) - maxReadAheadBytes
	for i, want := range []struct{ bytes, slots int }{
		{maxReadAheadBytes, 0}, {rest, 1}, {maxReadAheadBytes, 0}, {rest, 0},
	} {
		n, err := conn.Read(make([]byte, 4096))
		must.NoError(t, err)
		if n != want.bytes || len(slots) != want.slots {
			t.Errorf("read %d returned %d bytes and holds %d slots, want %+v", i, n, len(slots), want)
		}
	}
}
