package kube

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/largeyaml"
)

func TestDecodeManifests_LimitsExpansion(t *testing.T) {
	for want, manifests := range map[string]string{
		"more than 16 MiB": largeyaml.Aliases(100),
		"20000 manifests":  `{"kind":"PodList","items":[` + strings.Repeat("{},", maxManifests) + "{}]}",
		"kind of a list":   `{"kind":"` + strings.Repeat("x", 1000) + `List","items":[{}]}`,
	} {
		if _, err := DecodeManifests([]byte(manifests)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
