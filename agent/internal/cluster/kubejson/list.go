package kubejson

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/fairlead/fairlead/internal/limits"
)

// maximumObject bounds one object in a stream. etcd holds at most 1.5 MB, aggregated API servers could send anything.
const maxObjectBytes = limits.ObjectBytes

// ErrTooLarge is returned for an object that exceeds the size limit.
var ErrTooLarge = fmt.Errorf("a resource exceeds %d bytes", maxObjectBytes)

// Page is the metadata of a part of a listing.
type Page struct {
	ResourceVersion string
	// Continue asks for the next part; "": this was the last one.
	Continue string
	// Count of items in this part.
	Count int
}

// ReadList reads a listing item by item, so that no more than one is in memory, and hands each one's JSON to item,
// which must not keep it.
func ReadList(body io.Reader, onItem func(raw []byte) error) (Page, error) {
	var page Page
	r := &jsonReader{source: body}
	if err := expect(r, '{'); err != nil {
		return page, err
	}
	c, err := r.peek()
	if err != nil || c == '}' {
		return page, err
	}
	for closed := false; !closed; {
		if err = readField(r, &page, onItem); err == nil {
			closed, err = r.readSeparator('}')
		}
		if err != nil {
			return page, err
		}
	}
	return page, nil
}

// readField reads one of a list's fields.
func readField(r *jsonReader, page *Page, onItem func(raw []byte) error) error {
	raw, err := r.readValue()
	if err != nil {
		return err
	}
	var name string
	if err := json.Unmarshal(raw, &name); err != nil {
		return err
	}
	if err := expect(r, ':'); err != nil {
		return err
	}
	if name == "items" {
		return readItems(r, page, onItem)
	}
	if raw, err = r.readValue(); err != nil || name != "metadata" {
		return err
	}
	var m struct{ ResourceVersion, Continue string }
	if err := json.Unmarshal(raw, &m); err != nil {
		return err
	}
	page.ResourceVersion, page.Continue = m.ResourceVersion, m.Continue
	return nil
}

func readItems(r *jsonReader, page *Page, onItem func(raw []byte) error) error {
	c, err := r.peek()
	switch {
	case err != nil:
		return err
	case c == 'n': // "items": null
		_, err := r.readValue()
		return err
	case c != '[':
		return fmt.Errorf("invalid list response: expected an array in the items field, got %c", c)
	}
	r.pos++
	if c, err = r.peek(); err != nil {
		return err
	}
	if c == ']' {
		r.pos++
		return nil
	}
	for closed := false; !closed; {
		raw, err := r.readValue()
		if err != nil {
			return err
		}
		page.Count++
		if err := onItem(raw); err != nil {
			return err
		}
		if closed, err = r.readSeparator(']'); err != nil {
			return err
		}
	}
	return nil
}

func expect(r *jsonReader, want byte) error {
	c, err := r.peek()
	switch {
	case err != nil:
		return err
	case c != want:
		return fmt.Errorf("invalid list response from the API server: got %c, expected %c", c, want)
	}
	r.pos++
	return nil
}
