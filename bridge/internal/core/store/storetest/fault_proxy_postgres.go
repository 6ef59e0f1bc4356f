package storetest

import (
	"bytes"
	"encoding/binary"
	"io"
	"strings"
)

// postgresStates maps the error numbers of faults to PostgreSQL's codes for the same problem.
var postgresStates = map[uint16]string{
	1213: "40P01", 1205: "55P03", 3101: "40001", 1290: "25006", 1792: "25006", 1836: "25006", 1235: "0A000",
}

// forwardPostgresRequests is forwardRequests for PostgreSQL's protocol.
func (c *proxyConn) forwardPostgresRequests() {
	defer c.close()
	request, err := readPostgresMessage(c.client, 0) // The startup message has no type.
	for err == nil {
		if _, err = c.server.Write(request); err != nil {
			return
		}
		var text string
		if request, text, err = readPostgresRequest(c.client); err != nil || text == "" ||
			strings.HasPrefix(text, "-- ping") || strings.Contains(text, "server_encoding") {
			continue
		}
		switch fault, fails := c.record(text); {
		case !fails:
		case fault.DisconnectAfterExecution:
			c.interceptResponse(c.close)
		case fault.InterruptsResult:
			c.interruptPostgresResult(postgresStates[fault.ErrorNumber])
		case fault.ErrorNumber != 0:
			// Let the server raise the error, so that it also aborts the transaction.
			raise := "DO $$ BEGIN RAISE '" + FaultMessage + "' USING ERRCODE = '" + postgresStates[fault.ErrorNumber] +
				"'; END $$\x00"
			if text == "COMMIT" {
				raise = "ROLLBACK; " + raise
			}
			request = append(binary.BigEndian.AppendUint32([]byte{'Q'}, uint32(4+len(raise))), raise...)
		default:
			return
		}
	}
}

// interruptPostgresResult replaces the next CommandComplete or ErrorResponse message with an error.
func (c *proxyConn) interruptPostgresResult(state string) {
	fields := "SERROR\x00C" + state + "\x00M" + FaultMessage + "\x00\x00"
	c.interceptPacket(func(message []byte) bool { return message[0] == 'C' || message[0] == 'E' }, func([]byte) {
		_, _ = c.client.Write(append(binary.BigEndian.AppendUint32([]byte{'E'}, uint32(4+len(fields))), fields...))
	})
}

// readPostgresRequest reads the messages up to the one to which the server responds, and returns their SQL, if any.
func readPostgresRequest(r io.Reader) (request []byte, text string, err error) {
	for {
		message, err := readPostgresMessage(r, 1)
		if err != nil {
			return nil, "", err
		}
		request = append(request, message...)
		switch message[0] {
		case 'Q':
			return request, string(bytes.TrimRight(message[5:], "\x00")), nil
		case 'P':
			text = string(bytes.Split(message[5:], []byte{0})[1])
		case 'B', 'D', 'E':
		default:
			return request, text, nil
		}
	}
}

// readPostgresMessage reads a message whose length follows typeBytes bytes.
func readPostgresMessage(r io.Reader, typeBytes int) ([]byte, error) {
	header := make([]byte, typeBytes+4)
	if _, err := io.ReadFull(r, header); err != nil {
		return nil, err
	}
	message := make([]byte, typeBytes+max(4, int(binary.BigEndian.Uint32(header[typeBytes:]))))
	_, err := io.ReadFull(r, message[copy(message, header):])
	return message, err
}
