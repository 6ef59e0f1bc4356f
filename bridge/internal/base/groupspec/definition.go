package groupspec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// Definition is a group as a user wrote it, without defaults or validation. Spec documents the field for each key.
type Definition struct {
	Name                string            `json:"name"`
	Accounts            []string          `json:"accounts"`
	Except              []string          `json:"except,omitempty"`
	Zones               []string          `json:"zones,omitempty"`
	Labels              map[string]string `json:"labels,omitempty"`
	Waves               []WaveDefinition  `json:"waves,omitempty"`
	MaxFailures         json.Number       `json:"maximumFailures,omitempty"`
	SkipDisconnected    bool              `json:"skipAbsent,omitempty"`
	WaitForDisconnected string            `json:"awaitAbsent,omitempty"`
	ReadinessTimeout    string            `json:"settle,omitempty"`
	MaxConcurrent       json.Number       `json:"maxConcurrent,omitempty"`
	AutoRollback        bool              `json:"autoRollback,omitempty"`
	SyncOnConnect       bool              `json:"syncOnConnect,omitempty"`
	Substitute          bool              `json:"substitute,omitempty"`
	Values              Values            `json:"values,omitempty"`
	Overrides           []Override        `json:"overrides,omitempty"`
}

// Fields returns a pointer to each field, by key.
func (d *Definition) Fields() map[string]any { return fieldsByTag(d, "json") }

// Definition returns a definition that parses to the spec. It omits the settings that have their default value.
func (s *Spec) Definition() Definition {
	d := Definition{
		Name: s.Name, Accounts: s.Accounts, Except: s.Except, Zones: s.Zones, Labels: s.Labels,
		MaxFailures: FormatCount(s.MaxFailures), SkipDisconnected: s.SkipDisconnected,
		MaxConcurrent: FormatCount(s.MaxConcurrent), AutoRollback: s.AutoRollback, SyncOnConnect: s.SyncOnConnect,
		Substitute: s.Substitute, Values: s.Values, Overrides: s.Overrides,
	}
	if s.WaitForDisconnected > 0 {
		d.WaitForDisconnected = formatDuration(s.WaitForDisconnected)
	}
	if s.LastWaveReadinessTimeout == 0 {
		d.ReadinessTimeout = formatDuration(s.ReadinessTimeout)
	}
	switch {
	case len(s.Waves) == 0:
		// An empty list would be omitted from the JSON, which means the default waves.
		d.Waves = WavesOfSizes(allMembers)
	case !slices.Equal(s.Waves, Default().Waves):
		for _, w := range s.Waves {
			d.Waves = append(d.Waves, w.definition())
		}
	}
	return d
}

// ToSetGroupRequest returns the admin API request that creates or replaces the group.
func (d *Definition) ToSetGroupRequest() (*adminv1.SetGroupRequest, error) {
	content, err := json.Marshal(d)
	if err != nil {
		return nil, err
	}
	return &adminv1.SetGroupRequest{Definition: string(content)}, nil
}

// DefinitionOf returns the stored definition of a group. It returns an error for a group from the configuration file,
// because such a group has no stored definition.
func DefinitionOf(g *adminv1.Group) (d Definition, err error) {
	err = json.Unmarshal([]byte(g.GetDefinition()), &d)
	return d, err
}

// FileSettings returns the settings of an encoded definition under the keys that files use. It returns nil unless the
// definition is a JSON object.
func FileSettings(definition string) (settings map[string]json.RawMessage) {
	if json.Unmarshal([]byte(definition), &settings) != nil {
		return nil
	}
	for storedKey, fileKey := range FileKeys() {
		if value, found := settings[storedKey]; found {
			settings[fileKey] = value
			delete(settings, storedKey)
		}
	}
	return settings
}

// FormatCount returns a number for a definition. Zero is the default of every count, so it is omitted.
func FormatCount(n int) json.Number {
	if n == 0 {
		return ""
	}
	return json.Number(strconv.Itoa(n))
}

// formatDuration returns a duration as a user writes it, such as "5m" instead of "5m0s".
func formatDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		return strings.TrimSuffix(text, "0s")
	}
	return text
}

// WaveDefinition is a wave as a user wrote it. Wave documents the fields.
type WaveDefinition struct {
	Size          WaveSize          `json:"size,omitempty"`
	Accounts      []string          `json:"accounts,omitempty"`
	Labels        map[string]string `json:"labels,omitempty"`
	Soak          string            `json:"soak,omitempty"`
	MaxConcurrent json.Number       `json:"maxConcurrent,omitempty"`
}

// WavesOfSizes returns a wave for each size, such as "1" or "10%".
func WavesOfSizes(sizes ...string) (waves []WaveDefinition) {
	for _, size := range sizes {
		waves = append(waves, WaveDefinition{Size: WaveSize(size)})
	}
	return waves
}

func (w Wave) definition() WaveDefinition {
	d := WaveDefinition{MaxConcurrent: FormatCount(w.MaxConcurrent)}
	if w.Selector != nil {
		d.Accounts, d.Labels = w.Selector.Accounts, w.Selector.Labels
	} else {
		d.Size = WaveSize(w.formatSize())
	}
	if w.SetsSoak() {
		d.Soak = formatDuration(w.Soak)
	}
	return d
}

// HasOnlySize reports whether the wave can be written in the short form, such as "10%".
func (w WaveDefinition) HasOnlySize() bool {
	return len(w.Accounts) == 0 && len(w.Labels) == 0 && w.Soak == "" && w.MaxConcurrent == ""
}

// waveObject has the fields of WaveDefinition without its JSON methods.
type waveObject WaveDefinition

// MarshalJSON uses the short form if possible, as users write it.
func (w WaveDefinition) MarshalJSON() ([]byte, error) {
	if w.HasOnlySize() {
		return json.Marshal(w.Size)
	}
	return json.Marshal(waveObject(w))
}

// UnmarshalJSON accepts an object or the short form.
func (w *WaveDefinition) UnmarshalJSON(content []byte) error {
	*w = WaveDefinition{}
	if bytes.HasPrefix(content, []byte("{")) {
		return UnmarshalStrict(content, (*waveObject)(w))
	}
	return json.Unmarshal(content, &w.Size)
}

// WaveSize is a number of accounts or a percentage, as a user wrote it.
type WaveSize string

// UnmarshalJSON accepts a string or a number.
func (s *WaveSize) UnmarshalJSON(content []byte) error {
	if _, err := strconv.Atoi(string(content)); err == nil {
		*s = WaveSize(content)
		return nil
	}
	return json.Unmarshal(content, (*string)(s))
}

// UnmarshalJSON decodes integers as int64. The default type, float64, would round large integers.
func (v *Values) UnmarshalJSON(content []byte) error {
	var values map[string]any
	if err := UnmarshalStrict(content, &values); err != nil {
		return err
	}
	for name, value := range values {
		switch value := value.(type) {
		case string, bool:
		case json.Number:
			number, err := value.Int64()
			if err != nil {
				return fmt.Errorf("value %q: %s is not a 64-bit integer; quote it to use it as a string", name, value)
			}
			values[name] = number
		default:
			return fmt.Errorf("value %q: must be a string, an integer, true or false", name)
		}
	}
	*v = values
	return nil
}

// UnmarshalStrict decodes a part of a definition. Unlike json.Unmarshal, it rejects unknown keys, which would otherwise
// be dropped silently, and it does not round numbers.
func UnmarshalStrict(content []byte, into any) error {
	// A Decoder stops after the first value, so check the syntax of the whole content first.
	if err := json.Unmarshal(content, new(json.RawMessage)); err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(content))
	decoder.DisallowUnknownFields()
	decoder.UseNumber()
	return decoder.Decode(into)
}
