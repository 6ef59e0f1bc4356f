package testenv

import (
	"testing"

	"github.com/fairlead/fairlead/testenv/internal/fixture"
	"github.com/fairlead/fairlead/testenv/internal/standin"
)

// PushSpinnakerImages makes stand-ins available under the names that spinnaker-kustomize pulls: Clouddriver, Fiat,
// Front50, Gate and Orca with the given tag, MySQL, and Valkey. It skips the test if a program is missing.
func (n *Node) PushSpinnakerImages(t testing.TB, tag string) {
	t.Helper()
	images, err := standin.Find(t.Context(), fixture.OpenCache(t), tag)
	SkipIfMissing(t, "the programs of Spinnaker's images", err)
	for _, image := range images {
		if err := image.Push(t.Context(), n.Registry); err != nil {
			t.Fatal(err)
		}
	}
}
