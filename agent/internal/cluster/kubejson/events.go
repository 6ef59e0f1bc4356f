package kubejson

import (
	"encoding/json"
	"io"
)

// Event is one watch event.
type Event struct {
	Type   string
	Object json.RawMessage
}

// EventReader reads the events of a watch response.
type EventReader struct {
	decoder *json.Decoder
	limiter *sizeLimitReader
}

// NewEventReader returns a reader for the body of a watch response.
func NewEventReader(body io.Reader) *EventReader {
	b := &sizeLimitReader{reader: body, remaining: maxObjectBytes}
	return &EventReader{decoder: json.NewDecoder(b), limiter: b}
}

// Next reads the next event into e and reuses e's buffer. It returns io.EOF when the server ends the watch.
func (s *EventReader) Next(e *Event) error {
	s.limiter.remaining = maxObjectBytes
	e.Type, e.Object = "", e.Object[:0]
	if err := s.decoder.Decode(e); err != nil {
		return s.limiter.translateError(err)
	}
	return nil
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
