package kubeconfig

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/yamltree"
)

// fieldTargets maps each key of a YAML mapping to its destination: a *string, *bool, *[]string, *Base64Data,
// *map[string]string, *map[string][]string, or a func(*yaml.Node) error.
type fieldTargets map[string]any

func ignoreField(*yaml.Node) error { return nil }

// decoder decodes YAML nodes into fields. It handles anchors, aliases and merge keys (<<) as kubectl does. If a key is
// repeated, the last value wins.
type decoder struct{ file *File }

// mappingKeys returns the keys of a mapping with their values, without duplicates.
func (d decoder) mappingKeys(n *yaml.Node) ([]yamltree.MappingEntry, error) {
	n = yamltree.ResolveAlias(n)
	switch {
	case yamltree.IsNull(n):
		return nil, nil
	case n.Kind != yaml.MappingNode:
		return nil, errNotMapping
	}
	all, invalid := yamltree.MappingEntries(n, yamltree.CaseSensitive)
	if invalid != nil {
		return nil, errNotMapping
	}
	lastIndex := map[string]int{}
	for i, k := range all {
		previous, isRepeated := lastIndex[k.Key.Value]
		if isRepeated && all[previous].Value.Value != k.Value.Value {
			d.file.addWarning(all[previous].Key.Line, fmt.Sprintf("ignored because the key is repeated%s and the last value takes precedence", onLineSuffix(k.Key.Line)))
		}
		lastIndex[k.Key.Value] = i
	}
	var list []yamltree.MappingEntry
	for i, k := range all {
		if lastIndex[k.Key.Value] == i {
			list = append(list, k)
		}
	}
	return list, nil
}

var errNotMapping = errors.New("expected a mapping")

func onLineSuffix(line int) string {
	if line == 0 {
		return ""
	}
	return fmt.Sprintf(" on line %d", line)
}

func (d decoder) decodeFields(n *yaml.Node, targets fieldTargets) error {
	list, err := d.mappingKeys(n)
	if err != nil {
		return fmt.Errorf("%s%w", linePrefix(n.Line), err)
	}
	for _, m := range list {
		target, known := targets[m.Key.Value]
		if !known {
			d.warnIfMisspelled(m, targets)
			continue
		}
		if err := d.decodeValue(m.Value, target); err != nil {
			if _, ok := errors.AsType[*lineError](err); ok {
				return err
			}
			return &lineError{fmt.Errorf("%s%s: %w", linePrefix(m.Key.Line), m.Key.Value, err)}
		}
	}
	return nil
}

// lineError is an error that already includes its line and key.
type lineError struct{ error }

func (l *lineError) Unwrap() error { return l.error }

// warnIfMisspelled adds a warning if an unknown key differs from a known key only in case, dashes or underscores. The
// key is ignored, as in kubectl.
func (d decoder) warnIfMisspelled(m yamltree.MappingEntry, targets fieldTargets) {
	normalize := func(key string) string { return strings.ToLower(strings.NewReplacer("-", "", "_", "").Replace(key)) }
	for key := range targets {
		if normalize(key) == normalize(m.Key.Value) {
			d.file.addWarning(m.Key.Line, fmt.Sprintf("%q is ignored; the correct spelling is %s", m.Key.Value, key))
		}
	}
}

func (d decoder) decodeValue(n *yaml.Node, target any) error {
	n = yamltree.ResolveAlias(n)
	if yamltree.IsNull(n) {
		return nil
	}
	switch target := target.(type) {
	case func(*yaml.Node) error:
		return target(n)
	case *string:
		if n.Kind != yaml.ScalarNode {
			return errors.New("expected a string")
		}
		*target = n.Value
	case *bool:
		switch strings.ToLower(n.Value) {
		case "true", "yes", "on", "y":
			*target = true
		case "false", "no", "off", "n":
			*target = false
		default:
			return errors.New("expected true or false")
		}
	case *Base64Data:
		if n.Kind != yaml.ScalarNode {
			return errors.New("expected a string")
		}
		return target.decode(n.Value)
	case *[]string:
		if n.Kind != yaml.SequenceNode {
			return errors.New("expected a list")
		}
		for _, item := range n.Content {
			var text string
			if err := d.decodeValue(item, &text); err != nil {
				return err
			}
			*target = append(*target, text)
		}
	case *map[string]string:
		list, err := d.mappingKeys(n)
		*target = map[string]string{}
		for _, m := range list {
			var text string
			if err := d.decodeValue(m.Value, &text); err != nil {
				return err
			}
			(*target)[m.Key.Value] = text
		}
		return err
	case *map[string][]string:
		list, err := d.mappingKeys(n)
		*target = map[string][]string{}
		for _, m := range list {
			var texts []string
			if err := d.decodeValue(m.Value, &texts); err != nil {
				return err
			}
			(*target)[m.Key.Value] = texts
		}
		return err
	default:
		return fmt.Errorf("unsupported field type %T", target)
	}
	return nil
}

// entryListDecoder returns a decoder for a list of named entries, such as clusters or users.
func (d decoder) entryListDecoder(target *[]namedEntry, bodyKey string) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		if n.Kind != yaml.SequenceNode {
			return errors.New("expected a list")
		}
		for _, item := range n.Content {
			item = yamltree.ResolveAlias(item)
			e := namedEntry{line: item.Line}
			err := d.decodeFields(item, fieldTargets{"name": &e.name, bodyKey: func(n *yaml.Node) error {
				e.body = n
				return nil
			}})
			if err != nil {
				return err
			}
			e.name = strings.TrimSpace(e.name)
			*target = append(*target, e)
		}
		return nil
	}
}

// Base64Data is binary data that a kubeconfig stores as base64.
type Base64Data []byte

// decode accepts PEM text, or base64 with white space anywhere, because templates often wrap long values.
func (d *Base64Data) decode(text string) error {
	if strings.HasPrefix(strings.TrimSpace(text), "-----BEGIN ") {
		*d = Base64Data(text)
		return nil
	}
	joined := strings.TrimRight(strings.Join(strings.Fields(text), ""), "=")
	decoded, err := base64.RawStdEncoding.DecodeString(joined)
	if corrupt, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return fmt.Errorf("invalid base64 at character %d", int64(corrupt)+1)
	}
	*d = decoded
	return err
}

// MarshalYAML implements yaml.Marshaler.
func (d Base64Data) MarshalYAML() (any, error) { return base64.StdEncoding.EncodeToString(d), nil }
