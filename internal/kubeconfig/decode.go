package kubeconfig

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/yamltree"
)

// fields say where the members of a mapping go: a *string, *bool, *[]string, *Data, *map[string]string,
// *map[string][]string, or a func(*yaml.Node) error.
type fields map[string]any

func ignored(*yaml.Node) error { return nil }

// decoder fills fields. It takes anchors, aliases and merged mappings (<<) as kubectl does; of a key that is given
// twice the last one counts.
type decoder struct{ file *File }

// members returns the keys of a mapping with their values.
func (d decoder) members(n *yaml.Node) ([]yamltree.Key, error) {
	n = yamltree.Resolve(n)
	switch {
	case yamltree.IsNull(n):
		return nil, nil
	case n.Kind != yaml.MappingNode:
		return nil, errNoKeys
	}
	all, wrong := yamltree.Keys(n, yamltree.CaseSensitive)
	if wrong != nil {
		return nil, errNoKeys
	}
	var list []yamltree.Key
	for _, k := range all {
		was := slices.IndexFunc(list, func(m yamltree.Key) bool { return m.Name.Value == k.Name.Value })
		if was >= 0 {
			if list[was].Value.Value != k.Value.Value {
				d.file.note(list[was].Name.Line, fmt.Sprintf("ignored because the key is repeated%s and the last value takes precedence", further(k.Name.Line)))
			}
			list = slices.Delete(list, was, was+1)
		}
		list = append(list, k)
	}
	return list, nil
}

var errNoKeys = errors.New("expected a mapping")

func further(line int) string {
	if line == 0 {
		return ""
	}
	return fmt.Sprintf(" on line %d", line)
}

func (d decoder) fill(n *yaml.Node, into fields) error {
	list, err := d.members(n)
	if err != nil {
		return fmt.Errorf("%s%w", at(n.Line), err)
	}
	for _, m := range list {
		to, known := into[m.Name.Value]
		if !known {
			d.stray(m, into)
			continue
		}
		if err := d.set(m.Value, to); err != nil {
			var inner *located
			if errors.As(err, &inner) {
				return err
			}
			return &located{fmt.Errorf("%s%s: %w", at(m.Name.Line), m.Name.Value, err)}
		}
	}
	return nil
}

// located is an error that says where it belongs.
type located struct{ error }

func (l *located) Unwrap() error { return l.error }

// stray notes a key that is spelt like none, as far as it is one in other letters. Like kubectl we ignore it.
func (d decoder) stray(m yamltree.Key, into fields) {
	plain := func(key string) string { return strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(key)) }
	for key := range into {
		if plain(key) == plain(m.Name.Value) {
			d.file.note(m.Name.Line, fmt.Sprintf("%q is ignored; the correct spelling is %s", m.Name.Value, key))
		}
	}
}

func (d decoder) set(n *yaml.Node, to any) error {
	n = yamltree.Resolve(n)
	if yamltree.IsNull(n) {
		return nil
	}
	switch to := to.(type) {
	case func(*yaml.Node) error:
		return to(n)
	case *string:
		if n.Kind != yaml.ScalarNode {
			return errors.New("expected a string")
		}
		*to = n.Value
	case *bool:
		switch strings.ToLower(n.Value) {
		case "true", "yes", "on", "y":
			*to = true
		case "false", "no", "off", "n":
			*to = false
		default:
			return errors.New("expected true or false")
		}
	case *Data:
		if n.Kind != yaml.ScalarNode {
			return errors.New("expected a string")
		}
		return to.read(n.Value)
	case *[]string:
		if n.Kind != yaml.SequenceNode {
			return errors.New("expected a list")
		}
		for _, item := range n.Content {
			var text string
			if err := d.set(item, &text); err != nil {
				return err
			}
			*to = append(*to, text)
		}
	case *map[string]string:
		list, err := d.members(n)
		*to = map[string]string{}
		for _, m := range list {
			var text string
			if err := d.set(m.Value, &text); err != nil {
				return err
			}
			(*to)[m.Name.Value] = text
		}
		return err
	case *map[string][]string:
		list, err := d.members(n)
		*to = map[string][]string{}
		for _, m := range list {
			var texts []string
			if err := d.set(m.Value, &texts); err != nil {
				return err
			}
			(*to)[m.Name.Value] = texts
		}
		return err
	default:
		return fmt.Errorf("unsupported field type %T", to)
	}
	return nil
}

// entries reads a list of names with one body each.
func (d decoder) entries(to *[]entry, body string) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		if n.Kind != yaml.SequenceNode {
			return errors.New("expected a list")
		}
		for _, item := range n.Content {
			item = yamltree.Resolve(item)
			e := entry{line: item.Line}
			err := d.fill(item, fields{"name": &e.name, body: func(n *yaml.Node) error { e.body = n; return nil }})
			if err != nil {
				return err
			}
			e.name = strings.TrimSpace(e.name)
			*to = append(*to, e)
		}
		return nil
	}
}

// Data is what stands in base64.
type Data []byte

// read takes base64 with white space anywhere, since templates wrap and fold it, and certificates and keys as they
// are.
func (d *Data) read(text string) error {
	if strings.HasPrefix(strings.TrimSpace(text), "-----BEGIN ") {
		*d = Data(text)
		return nil
	}
	joined := strings.TrimRight(strings.Join(strings.Fields(text), ""), "=")
	decoded, err := base64.RawStdEncoding.DecodeString(joined)
	var corrupt base64.CorruptInputError
	if errors.As(err, &corrupt) {
		return fmt.Errorf("invalid base64 at character %d", int64(corrupt)+1)
	}
	*d = decoded
	return err
}

// MarshalYAML implements yaml.Marshaler.
func (d Data) MarshalYAML() (any, error) { return base64.StdEncoding.EncodeToString(d), nil }
