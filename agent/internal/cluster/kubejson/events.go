package kubejson

import (
	"encoding/json"
	"io"
)

// Event is one line of a watch.
type Event struct {
	Type   string
	Object json.RawMessage
}

// EventReader reads a watch.
type EventReader struct {
	decoder *json.Decoder
	budget  *budget
}

// NewEventReader returns a reader for the body of a watch response.
func NewEventReader(body io.Reader) *EventReader {
	b := &budget{reader: body, left: maximumObject}
	return &EventReader{decoder: json.NewDecoder(b), budget: b}
}

// Next reads the next event into e, whose bytes are good until then. io.EOF: the server ended the watch.
func (s *EventReader) Next(e *Event) error {
	s.budget.left = maximumObject
	e.Type, e.Object = "", e.Object[:0]
	if err := s.decoder.Decode(e); err != nil {
		return s.budget.explain(err)
	}
	return nil
}

// budget stops a reader when too much was read for one object.
type budget struct {
	reader io.Reader
	left   int
	over   bool
}

func (b *budget) Read(p []byte) (int, error) {
	if b.left <= 0 {
		b.over = true
		return 0, ErrTooLarge
	}
	n, err := b.reader.Read(p[:min(len(p), b.left)])
	b.left -= n
	return n, err
}

func (b *budget) explain(err error) error {
	if b.over {
		return ErrTooLarge
	}
	return err
}
