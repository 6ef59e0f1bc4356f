package console

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
)

// This file converts between a group's definition and the text of the form's inputs.

// groupInput describes the input for one setting. Key is a key of groupspec.Definition.Fields.
type groupInput struct {
	Key, Label, Hint, Placeholder string
	// Kind is "checkbox", "json", or "" for one line of text.
	Kind string
}

// groupSection is a part of the form. A collapsible section is open only if one of its inputs has a value.
type groupSection struct {
	Title         string
	IsCollapsible bool
	Inputs        []groupInput
}

// groupSections returns the inputs for all settings except the name.
func groupSections() []groupSection {
	return []groupSection{
		{Title: "Members", Inputs: []groupInput{
			{"accounts", "Accounts", "Names or patterns, separated by commas. * is a wildcard.", "shop-eu-*", ""},
			{"except", "Excluded accounts", "", "", ""},
			{"labels", "Labels", "Members must have all of them, such as env=prod, region=eu-*.", "", ""},
			{"zones", "Agent zones", "", "", ""},
		}},
		{Title: "Rollout", Inputs: []groupInput{
			{"waves", "Waves", "Cumulative counts or percentages, or a JSON list with selectors and soak times. " +
				"A last wave updates the rest. The default is 1, 10%.", "", ""},
			{"autoRollback", "Roll back automatically when a rollout stops", "", "", "checkbox"},
			{"syncOnConnect", "Sync a cluster once when it joins or reconnects", "", "", "checkbox"},
		}},
		{Title: "Limits and timeouts", IsCollapsible: true, Inputs: []groupInput{
			{"maxConcurrent", "Maximum concurrency", "Clusters that are updated at the same time.", "No limit", ""},
			{"maximumFailures", "Maximum failures", "Clusters after the canary that can fail.", "0", ""},
			{"settle", "Readiness timeout", "The default is 3m, and 30m for the last wave.", "", ""},
			{"awaitAbsent", "Wait for disconnected agents", "A duration, such as 2m.", "", ""},
			{"skipAbsent", "Skip disconnected clusters", "", "", "checkbox"},
		}},
		{Title: "Values", IsCollapsible: true, Inputs: []groupInput{
			{"substitute", "Substitute placeholders in manifests", "", "", "checkbox"},
			{"values", "Default values", "A JSON object.", `{"replicas": 2}`, "json"},
			{"overrides", "Overrides", "A JSON list.", `[{"labels": {"tier": "large"}, "values": {"replicas": 6}}]`, "json"},
		}},
	}
}

// groupInputs returns the inputs of all sections.
func groupInputs() (inputs []groupInput) {
	for _, section := range groupSections() {
		inputs = append(inputs, section.Inputs...)
	}
	return inputs
}

// inputError is a problem with the input that has the given key.
type inputError struct{ key, problem string }

// groupFormValues returns the text of each input for a definition.
func groupFormValues(d *groupspec.Definition) map[string]string {
	form := map[string]string{}
	for key, field := range d.Fields() {
		var text string
		switch field := field.(type) {
		case *string:
			text = *field
		case *json.Number:
			text = field.String()
		case *[]string:
			text = strings.Join(*field, ", ")
		case *map[string]string:
			text = strings.Join(labelPairs(*field), ", ")
		case *bool:
			if *field {
				text = "1"
			}
		case *[]groupspec.WaveDefinition:
			text = formatWaves(*field)
		case *groupspec.Values:
			text = formatJSONInput(*field, len(*field))
		case *[]groupspec.Override:
			text = formatJSONInput(*field, len(*field))
		}
		form[key] = strings.TrimSpace(text)
	}
	return form
}

// applyGroupInputs returns base with the settings whose text the user has changed. The other settings are not parsed,
// so they survive even if their text is ambiguous, such as a label that contains a comma.
func applyGroupInputs(base groupspec.Definition, values map[string]string) (groupspec.Definition, *inputError) {
	original, fields := groupFormValues(&base), base.Fields()
	base.Name = values["name"]
	for _, input := range groupInputs() {
		if text := values[input.Key]; text != original[input.Key] {
			reflect.ValueOf(fields[input.Key]).Elem().SetZero()
			if err := parseGroupInput(input.Key, text, fields[input.Key]); err != nil {
				return base, &inputError{input.Key, describeInputError(input, err)}
			}
		}
	}
	return base, nil
}

// describeInputError replaces the JSON parser's errors, which name tokens and Go types, with the expected format.
func describeInputError(input groupInput, err error) string {
	format := "a JSON list, such as " + cmp.Or(input.Placeholder, `[{"size": 1, "soak": "5m"}, {"size": "10%"}]`)
	if strings.HasPrefix(input.Placeholder, "{") {
		format = "a JSON object, such as " + input.Placeholder
	}
	if syntaxErr, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Sprintf("invalid JSON near character %d: must be %s", syntaxErr.Offset, format)
	}
	if typeErr, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		if typeErr.Field != "" {
			return fmt.Sprintf("unexpected %s in %q: must be %s", typeErr.Value, typeErr.Field, format)
		}
		return fmt.Sprintf("unexpected %s: must be %s", typeErr.Value, format)
	}
	return strings.TrimPrefix(err.Error(), "json: ")
}

// parseGroupInput stores the text of an input in a field that has its zero value.
func parseGroupInput(key, text string, field any) (err error) {
	if text == "" {
		return nil
	}
	switch field := field.(type) {
	case *string:
		*field = text
	case *json.Number:
		n, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return fmt.Errorf("invalid value %q: must be a whole number, 0 or greater", text)
		}
		*field = groupspec.FormatCount(int(n))
	case *[]string:
		if *field = splitPatterns(text); key == "zones" {
			*field = splitList(text)
		}
	case *map[string]string:
		*field, err = parseLabelPatterns(text)
	case *bool:
		*field = true
	case *[]groupspec.WaveDefinition:
		if strings.ContainsAny(text, "[{") {
			err = groupspec.UnmarshalStrict([]byte(text), field)
		} else {
			*field = groupspec.WavesOfSizes(splitList(text)...)
		}
	default:
		err = groupspec.UnmarshalStrict([]byte(text), field)
	}
	return err
}

// parseLabelPatterns parses a list of NAME=PATTERN pairs.
func parseLabelPatterns(text string) (map[string]string, error) {
	labels := map[string]string{}
	for _, pair := range splitList(text) {
		name, pattern, found := strings.Cut(pair, "=")
		if !found || name == "" {
			return nil, fmt.Errorf("invalid value %q: must be NAME=VALUE, such as env=prod", pair)
		}
		if _, isRepeated := labels[name]; isRepeated {
			return nil, fmt.Errorf("label %q is listed twice; a label can have only one pattern", name)
		}
		labels[name] = pattern
	}
	return labels, nil
}

// splitPatterns splits a list of account name patterns at commas and line breaks. A name can contain spaces.
func splitPatterns(text string) (patterns []string) {
	for pattern := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == '\n' }) {
		if pattern = strings.TrimSpace(pattern); pattern != "" {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

// formatWaves returns a list of sizes, or JSON if a wave has other settings.
func formatWaves(waves []groupspec.WaveDefinition) string {
	var sizes []string
	for _, wave := range waves {
		if !wave.HasOnlySize() {
			return formatJSONInput(waves, len(waves))
		}
		sizes = append(sizes, string(wave.Size))
	}
	return strings.Join(sizes, ", ")
}

// formatJSONInput returns the text of an input that holds a list or a map of the given length as JSON.
func formatJSONInput(value any, length int) string {
	if length == 0 {
		return ""
	}
	content, _ := json.Marshal(value) // The value was decoded from JSON, so it can be encoded.
	return string(content)
}

// settingChange is a setting that differs between two versions of a group.
type settingChange struct {
	Key, Label, Before, After string
	// IsContested is true if the user has changed the same setting to another value.
	IsContested bool
}

// changedSettings compares the text of the inputs of two versions, in the order of the form.
func changedSettings(before, after map[string]string) (changes []settingChange) {
	for _, input := range groupInputs() {
		display := func(text string) string {
			if input.Kind == "checkbox" {
				return map[bool]string{true: "on", false: "off"}[text != ""]
			}
			return cmp.Or(text, "(not set)")
		}
		if key := input.Key; before[key] != after[key] {
			changes = append(changes, settingChange{Key: key, Label: input.Label, Before: display(before[key]),
				After: display(after[key])})
		}
	}
	return changes
}
