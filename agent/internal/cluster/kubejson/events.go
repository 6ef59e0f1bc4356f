package kubejson

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"

	"github.com/go-json-experiment/json/jsontext"
)

// Event is one watch event.
type Event struct {
	Type   string
	Object json.RawMessage
}

// EventReader reads the events of a watch response.
type EventReader struct {
	decoder    *jsontext.Decoder
	limiter    *sizeLimitReader
	eventCount int
}

// A watch gets a buffer after minBusyEvents, because every read of its body sends an HTTP/2 window update. Most watches
// are idle, and need no memory for that.
const minBusyEvents, busyBufferBytes = 50, 64 << 10

// NewEventReader returns a reader for the body of a watch response.
func NewEventReader(body io.Reader) *EventReader {
	b := &sizeLimitReader{reader: body, remaining: maxObjectBytes}
	// This decoder finds the end of an event in one pass, and resumes that pass when more input arrives.
	decoder := jsontext.NewDecoder(b, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	return &EventReader{decoder: decoder, limiter: b}
}

// Next reads the next event into e and reuses e's buffer. It returns io.EOF when the server ends the watch.
func (s *EventReader) Next(e *Event) error {
	if s.eventCount++; s.eventCount == minBusyEvents {
		s.limiter.reader = bufio.NewReaderSize(s.limiter.reader, busyBufferBytes)
	}
	s.limiter.remaining = maxObjectBytes
	e.Type, e.Object = "", e.Object[:0]
	return s.limiter.translateError(s.readEvent(e))
}

func (s *EventReader) readEvent(e *Event) error {
	token, err := s.decoder.ReadToken()
	if err != nil {
		return err
	}
	if token.Kind() != '{' {
		return errors.New("the watch event is not a JSON object")
	}
	for {
		if token, err = s.decoder.ReadToken(); err != nil || token.Kind() == '}' {
			return err
		}
		name := token.String()
		value, err := s.decoder.ReadValue()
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
