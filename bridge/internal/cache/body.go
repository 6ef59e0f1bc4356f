package cache

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/proto/cats"
)

// checkBody tells what is wrong with a body that shall be stored as the row of a key under an id. Clouddriver trusts
// what it reads: the body must name exactly that row, refer to rows of that account only, and have the shape of
// CacheData.
func checkBody(account string, key cats.Key, id string, body []byte) error {
	r := &reader{data: body}
	seen := 0
	if r.peek() != '{' { // it may be no JSON at all
		if err := r.skip(); err != nil {
			return err
		}
	}
	err := r.object(func(name []byte) error {
		switch string(name) {
		case "id":
			seen |= 1
			return r.wants("id", id)
		case "attributes":
			seen |= 2
			return r.attributes(key)
		case "relationships":
			seen |= 4
			return r.object(func(typ []byte) error { return r.relationship(account, typ) })
		case "ttlSeconds":
			return r.skip()
		}
		return fmt.Errorf("body has unknown field %q", truncate.Text(string(name), longestShown))
	})
	if err == nil {
		err = r.end()
	}
	if err == nil && seen != 7 {
		err = errors.New("body is missing id, attributes, or relationships")
	}
	return err
}

// attributeNames are the attributes that every row has; those of applications and clusters have the first only.
var attributeNames = [...]string{"name", "kind", "namespace", "apiVersion", "fullResourceName", "manifest", "moniker"}

func (r *reader) attributes(key cats.Key) error {
	required := attributeNames[:]
	logical := key.Type == cats.Applications || key.Type == cats.Clusters
	if logical {
		required = required[:1]
	}
	var seen [len(attributeNames)]bool
	err := r.object(func(name []byte) error {
		for i, known := range required {
			if string(name) == known {
				seen[i] = true
				return r.attribute(key, known)
			}
		}
		if logical {
			return fmt.Errorf("attribute %q is not valid for type %s", truncate.Text(string(name), longestShown),
				key.Type)
		}
		return fmt.Errorf("unknown attribute %q", truncate.Text(string(name), longestShown))
	})
	if err != nil {
		return fmt.Errorf("attributes: %w", err)
	}
	for i, name := range required {
		if !seen[i] {
			return fmt.Errorf("attributes: %q is missing", name)
		}
	}
	return nil
}

func (r *reader) attribute(key cats.Key, name string) error {
	switch name {
	case "name":
		return r.wants(name, key.Name)
	case "kind":
		return r.wants(name, string(key.Type))
	case "namespace":
		return r.wants(name, key.Scope)
	case "manifest":
		return r.manifest(key)
	case "moniker":
		return r.object(r.moniker)
	}
	_, err := r.text(name)
	return err
}

// moniker knows the fields of Clouddriver's Moniker, whose reader fails on any other.
func (r *reader) moniker(name []byte) error {
	switch string(name) {
	case "app", "cluster", "detail", "stack":
		_, err := r.text("moniker field")
		return err
	case "sequence":
		if null, err := r.null(); null || err != nil {
			return err
		}
		digits, err := r.number()
		if err == nil {
			_, err = strconv.ParseInt(string(digits), 10, 32)
		}
		if err != nil {
			return errors.New("moniker sequence is not a 32-bit integer")
		}
		return nil
	}
	return fmt.Errorf("moniker has unknown field %q", truncate.Text(string(name), longestShown))
}

func (r *reader) relationship(account string, typ []byte) error {
	err := r.list("value", func(r *reader) error {
		id, err := r.text("ID")
		if err != nil {
			return err
		}
		owner, _, err := cats.ParseID(string(id))
		if err != nil {
			return err
		}
		if owner != "" && owner != account {
			return fmt.Errorf("ID %q belongs to another account", truncate.Text(string(id), longestShown))
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("relationships: %q: %w", truncate.Text(string(typ), longestShown), err)
	}
	return nil
}

// longestShown is how many characters a message shows of what an agent sent.
const longestShown = 100

// wants reads a text that the key decides. An id cannot tell a colon from a semicolon, so neither counts here.
func (r *reader) wants(name, want string) error {
	got, err := r.text(name)
	if err != nil {
		return err
	}
	if !alike(got, want) {
		return fmt.Errorf("%s is %q, but the cache key has %q", name, truncate.Text(string(got), longestShown),
			truncate.Text(want, longestShown))
	}
	return nil
}

func alike(got []byte, want string) bool {
	return string(got) == want || strings.ReplaceAll(string(got), ";", ":") == strings.ReplaceAll(want, ";", ":")
}
