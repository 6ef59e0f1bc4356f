package console

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
)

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
		form[key] = text
	}
	return form
}

// parseGroupForm returns the submitted definition, and the form as the user filled it in. The page has an error
// message if an input cannot be parsed.
func parseGroupForm(req *pageRequest) (d groupspec.Definition, p groupFormPage) {
	value := func(key string) string { return strings.TrimSpace(req.PostFormValue(key)) }
	p = groupFormPage{FormValues: map[string]string{}, GroupExists: value("there") != ""}
	for key, field := range d.Fields() {
		text := value(key)
		p.FormValues[key] = text
		switch field := field.(type) {
		case *string:
			*field = text
		case *json.Number:
			*field = json.Number(text)
		case *[]string:
			if key == "accounts" || key == "except" {
				*field = splitPatterns(text)
			} else {
				*field = splitList(text)
			}
		case *map[string]string:
			*field = map[string]string{}
			for _, pair := range splitList(text) {
				name, pattern, _ := strings.Cut(pair, "=")
				(*field)[name] = pattern
			}
		case *bool:
			*field = text != ""
		case *[]groupspec.WaveDefinition:
			if strings.ContainsAny(text, "[{") {
				p.parseJSONInput(key, field)
			} else {
				*field = groupspec.WavesOfSizes(splitList(text)...)
			}
		default:
			p.parseJSONInput(key, field)
		}
	}
	return d, p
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
	if waves != nil && len(waves) == 0 {
		return "all" // An empty input would select the default waves instead of a single wave.
	}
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

// parseJSONInput decodes the text of an input into field, or sets the error message of the page.
func (p *groupFormPage) parseJSONInput(key string, field any) {
	text := p.FormValues[key]
	if text == "" {
		return
	}
	if err := groupspec.UnmarshalStrict([]byte(text), field); err != nil {
		p.ErrorMessage = fmt.Sprintf("The %s are invalid: %s.", key, strings.TrimPrefix(err.Error(), "json: "))
	}
}
