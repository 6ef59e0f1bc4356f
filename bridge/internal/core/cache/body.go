package cache

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/proto/cats"
)

// validateBody checks the JSON body of a row that is about to be stored under key and id. Clouddriver does not validate
// the rows that it reads. The body must therefore describe exactly that row, refer only to rows of the same account,
// and have the structure of Clouddriver's CacheData class.
func validateBody(account string, key cats.Key, id string, body []byte) error {
	// This comes first, because other errors quote the body, and the rejection must be valid UTF-8.
	if err := validateText(body); err != nil {
		return err
	}
	r := newJSONReader(body)
	seen := 0
	if r.peek() != '{' { // Report a syntax error in preference to "expected a JSON object".
		return cmp.Or(r.skipValue(), errNotObject)
	}
	err := r.readObject(func(name []byte) error {
		switch string(name) {
		case "id":
			seen |= 1
			return r.expectString("id", id)
		case "attributes":
			seen |= 2
			return r.readAttributes(key)
		case "relationships":
			seen |= 4
			return r.readObject(func(typ []byte) error { return r.readRelationship(account, typ) })
		case "ttlSeconds":
			return r.skipValue()
		}
		return fmt.Errorf("body has unknown field %q", truncate.Text(string(name), maxQuotedLength))
	})
	if err == nil {
		err = r.expectEOF()
	}
	if err == nil && seen != 7 {
		err = errors.New("body is missing id, attributes, or relationships")
	}
	return err
}

// requiredAttributes are the attributes that a row must have. Rows of applications and clusters have only "name".
var requiredAttributes = [...]string{"name", "kind", "namespace", "apiVersion", "fullResourceName", "manifest",
	"moniker"}

func (r *jsonReader) readAttributes(key cats.Key) error {
	required := requiredAttributes[:]
	logical := key.Type == cats.Applications || key.Type == cats.Clusters
	if logical {
		required = required[:1]
	}
	var seen [len(requiredAttributes)]bool
	err := r.readObject(func(name []byte) error {
		for i, attribute := range required {
			if string(name) == attribute {
				seen[i] = true
				return r.readAttribute(key, attribute)
			}
		}
		if logical {
			return fmt.Errorf("attribute %q is not valid for type %s", truncate.Text(string(name), maxQuotedLength),
				key.Type)
		}
		return fmt.Errorf("unknown attribute %q", truncate.Text(string(name), maxQuotedLength))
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

func (r *jsonReader) readAttribute(key cats.Key, name string) error {
	switch name {
	case "name":
		return r.expectString(name, key.Name)
	case "kind":
		return r.expectString(name, string(key.Type))
	case "namespace":
		return r.expectString(name, key.Scope)
	case "manifest":
		return r.readManifest(key)
	case "moniker":
		return r.readObject(r.readMonikerField)
	}
	_, err := r.readString(name)
	return err
}

// readMonikerField accepts only the fields of Clouddriver's Moniker, whose deserializer fails on unknown fields.
func (r *jsonReader) readMonikerField(name []byte) error {
	switch string(name) {
	case "app", "cluster", "detail", "stack":
		_, err := r.readString("moniker field")
		return err
	case "sequence":
		if null, err := r.consumeNull(); null || err != nil {
			return err
		}
		digits, err := r.readValue()
		if err == nil {
			_, err = strconv.ParseInt(string(digits), 10, 32)
		}
		if err != nil {
			return errors.New("moniker sequence is not a 32-bit integer")
		}
		return nil
	}
	return fmt.Errorf("moniker has unknown field %q", truncate.Text(string(name), maxQuotedLength))
}

func (r *jsonReader) readRelationship(account string, typ []byte) error {
	err := r.readArray("value", func(r *jsonReader) error {
		id, err := r.readString("ID")
		if err != nil {
			return err
		}
		owner, _, err := cats.ParseID(string(id))
		if err != nil {
			return err
		}
		if owner != "" && owner != account {
			return fmt.Errorf("ID %q belongs to another account", truncate.Text(string(id), maxQuotedLength))
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("relationships: %q: %w", truncate.Text(string(typ), maxQuotedLength), err)
	}
	return nil
}

// maxQuotedLength is how many characters of an agent's input an error message quotes.
const maxQuotedLength = 100

// expectString reads a string that must match want, a part of the cache key. Colons and semicolons are treated as
// equal, because Clouddriver replaces each colon in a name with a semicolon when it builds a row ID.
func (r *jsonReader) expectString(name, want string) error {
	got, err := r.readString(name)
	if err != nil {
		return err
	}
	if !matchesKeyPart(got, want) {
		return fmt.Errorf("%s is %q, but the cache key has %q", name, truncate.Text(string(got), maxQuotedLength),
			truncate.Text(want, maxQuotedLength))
	}
	return nil
}

func matchesKeyPart(got []byte, want string) bool {
	return string(got) == want || strings.ReplaceAll(string(got), ";", ":") == strings.ReplaceAll(want, ";", ":")
}
