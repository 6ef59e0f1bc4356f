package operations

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/fairlead/fairlead/internal/safeyaml"
)

// firstManifestTarget returns the namespace, kind and name of the first resource in data. The result includes no other
// content of the manifests.
func firstManifestTarget(data []byte) string {
	var first struct {
		Kind     string `json:"kind"`
		Metadata struct {
			Name         string `json:"name"`
			GenerateName string `json:"generateName"`
			Namespace    string `json:"namespace"`
		} `json:"metadata"`
	}
	// Try JSON first, because Clouddriver sends JSON and only the first value has to be decoded. Fall back to YAML,
	// which users may send and which is much slower to parse.
	err := json.NewDecoder(bytes.NewReader(data)).Decode(&first)
	if err != nil {
		err = safeyaml.UnmarshalObject(data, &first)
	}
	if err != nil || first.Kind == "" {
		return "manifests"
	}
	name := cmp.Or(first.Metadata.Name, first.Metadata.GenerateName+"…")
	if first.Metadata.Namespace != "" {
		return fmt.Sprintf("%s/%s %s", first.Metadata.Namespace, first.Kind, name)
	}
	return first.Kind + " " + name
}
