package config

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
)

// Schema is the configuration's JSON Schema (draft 2020-12), for editors and pipelines. It knows keys and shapes;
// `config check` knows the rest. Keys are written there as documented; the agent reads them in any case.
func Schema() ([]byte, error) {
	s := descriptions(meanings()).object("", keys())
	s["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	s["title"] = "fairlead-agent configuration"
	return json.MarshalIndent(s, "", "  ")
}

// link is one of the page's, of which the schema has the text.
var link = regexp.MustCompile(`\[([^]]+)\]\([^)]+\)`)

// descriptions are what the schema says of keys that are used.
type descriptions map[string]meaning

func (d descriptions) object(path string, known map[string]key) map[string]any {
	properties := map[string]any{}
	for _, name := range slices.Sorted(maps.Keys(known)) {
		properties[name] = d.property(path+name, known[name])
	}
	return map[string]any{"type": []string{"object", "null"}, "properties": properties, "additionalProperties": false}
}

func (d descriptions) property(path string, k key) map[string]any {
	p := map[string]any{}
	switch k.shape {
	case section:
		p = d.object(path+".", k.keys)
	case sections:
		one := d.object(path+"[].", k.keys)
		one["type"] = "object"
		p["type"], p["items"] = []string{"array", "null"}, one
	case texts:
		p["type"], p["items"] = []string{"array", "null"},
			map[string]any{"type": []string{"string", "number", "boolean"}}
	case text, file:
		p["type"] = []string{"string", "number", "boolean", "null"} // YAML's 8080 and true are texts too
	case boolean:
		p["anyOf"] = []any{map[string]any{"type": []string{"boolean", "null"}}, map[string]any{"type": "string",
			"pattern": "^(?i:true|false)$"}}
	case whole, number:
		p["type"] = []string{"number", "string", "null"}
	case anything:
	}
	switch {
	case k.declined != "":
		p["description"], p["deprecated"] = "Ignored: "+k.declined, true
	case k.note != "":
		p["description"], p["deprecated"] = k.note, true
	case d[path].does != "":
		p["description"] = link.ReplaceAllString(d[path].does, "$1")
	}
	if k.secret {
		p["description"] = fmt.Sprint(p["description"], " Accepts a secret reference (encrypted: or encryptedFile:).")
	}
	return p
}
