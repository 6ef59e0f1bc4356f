package kubejson

import (
	"bufio"
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"io"
)

// Event is one watch event.
type Event struct {
	Type string
	// Object is valid until the next event is read. The object of a change need not be valid JSON, because only its
	// decoder scans it. The watch must end if that decoder finds a syntax error.
	Object json.RawMessage
}

// EventReader reads the events of a watch response.
//
// It finds the end of an event by scanning it, which needs little memory and accepts any layout. Once a watch is busy
// and has shown that it writes one event in each line, as the API server does, the reader only splits lines.
type EventReader struct {
	limiter *sizeLimitReader
	// decoder is replaced by lines.
	decoder *jsontext.Decoder
	lines   *bufio.Reader
	// lineEventCount is the number of events that were one line.
	lineEventCount int
}

// A busy watch gets a buffer, because every read of its body sends an HTTP/2 window update. Most watches are idle, and
// need no memory for that.
const minBusyEvents, busyBufferBytes = 50, 64 << 10

// NewEventReader returns a reader for the body of a watch response.
func NewEventReader(body io.Reader) *EventReader {
	limiter := &sizeLimitReader{reader: body}
	return &EventReader{limiter: limiter, decoder: newTokenDecoder(limiter)}
}

// newTokenDecoder returns a decoder that finds the end of a value in one pass, and resumes when more input arrives.
func newTokenDecoder(input io.Reader) *jsontext.Decoder {
	return jsontext.NewDecoder(input, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}

// Next reads the next event into e and reuses e's buffer. It returns io.EOF when the server ends the watch.
func (s *EventReader) Next(e *Event) error {
	s.limiter.remaining = maxObjectBytes
	if s.lines != nil {
		return s.limiter.translateError(s.readLineEvent(e))
	}
	begin := s.decoder.InputOffset()
	if err := scanEvent(s.decoder, e); err != nil {
		return s.limiter.translateError(err)
	}

	unread := s.decoder.UnreadBuffer()
	if isCompact(e, s.decoder.InputOffset()-begin) && bytes.HasPrefix(unread, []byte("\n")) {
		s.lineEventCount++
	}
	if s.lineEventCount == minBusyEvents {
		s.lines = bufio.NewReaderSize(io.MultiReader(bytes.NewReader(unread), s.limiter), busyBufferBytes)
		s.decoder = nil
	}
	return nil
}

// isCompact reports whether an event that took size bytes, with the end of the previous line, contains no line break.
func isCompact(e *Event, size int64) bool {
	compactSize := len("\n"+`{"type":"","object":}`) + len(e.Type) + len(e.Object)
	return size == int64(compactSize) && bytes.IndexByte(e.Object, '\n') < 0
}

func (s *EventReader) readLineEvent(e *Event) error {
	line, err := s.readLine()
	if err != nil {
		return err
	}
	for _, eventType := range [...]string{"MODIFIED", "ADDED", "DELETED"} {
		object, isChange := bytes.CutPrefix(line, []byte(`{"type":"`+eventType+`","object":`))
		if isChange && bytes.HasSuffix(object, []byte("}}\n")) {
			e.Type = eventType
			e.Object = object[:len(object)-len("}\n")]
			return nil
		}
	}

	e.Object = nil // It can be a part of the line buffer.
	decoder := newTokenDecoder(bytes.NewBuffer(line))
	if err := scanEvent(decoder, e); err != nil {
		return err
	}
	if _, err := decoder.ReadToken(); !errors.Is(err, io.EOF) {
		return errors.New("a line of the watch continues after its event")
	}
	return nil
}

// readLine returns the next line that is not blank.
func (s *EventReader) readLine() ([]byte, error) {
	for {
		line, err := s.lines.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			start := bytes.Clone(line)
			line, err = s.lines.ReadBytes('\n')
			line = append(start, line...)
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		if len(bytes.TrimSpace(line)) > 0 {
			return line, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

// scanEvent reads and validates the next event.
func scanEvent(decoder *jsontext.Decoder, e *Event) error {
	e.Type, e.Object = "", e.Object[:0]
	token, err := decoder.ReadToken()
	if err != nil {
		return err
	}
	if token.Kind() != '{' {
		return errors.New("the watch event is not a JSON object")
	}
	for {
		if token, err = decoder.ReadToken(); err != nil || token.Kind() == '}' {
			return err
		}
		name := token.String()
		value, err := decoder.ReadValue()
		switch {
		case err != nil:
			return err
		case name == "object":
			e.Object = append(e.Object[:0], value...)
		case name == "type":
			if err := json.Unmarshal(value, &e.Type); err != nil {
				return err
			}
		}
	}
}

// sizeLimitReader fails once a single event exceeds the size limit.
type sizeLimitReader struct {
	reader    io.Reader
	remaining int
	exceeded  bool
}

func (b *sizeLimitReader) Read(p []byte) (int, error) {
	if b.remaining <= 0 {
		b.exceeded = true
		return 0, ErrTooLarge
	}
	n, err := b.reader.Read(p[:min(len(p), b.remaining)])
	b.remaining -= n
	return n, err
}

func (b *sizeLimitReader) translateError(err error) error {
	if b.exceeded {
		return ErrTooLarge
	}
	return err
}
