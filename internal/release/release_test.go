package release_test

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/release"
)

func TestStamp_ReplacesRegistryAndVersion(t *testing.T) {
	const build release.Build = "v1.2.3+0123456789ab"
	got := build.FillPlaceholders("image: ghcr.io/fairlead/fairlead-agent:0.0.0-dev\n", "localhost:5000/a/b")
	if want := "image: localhost:5000/a/b/fairlead-agent:1.2.3\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestValidateRegistry_AcceptsHostsAndPrefixes(t *testing.T) {
	for _, registry := range []string{"localhost", "registry:5000", "127.0.0.1:5000/fairlead", "docker.io/my_team",
		"123456789012.dkr.ecr.eu-west-1.amazonaws.com/platform/fair--lead", release.PlaceholderRegistry} {
		if err := release.ValidateRegistry(registry); err != nil {
			t.Errorf("%s: %v", registry, err)
		}
	}
}

func TestValidateRegistry_NamesTheMistake(t *testing.T) {
	for registry, want := range map[string]string{
		"":                               "expected HOST",
		"https://example.com":            "omit the scheme",
		"example.com/fairlead/":          "trailing slash",
		"example.com/Fairlead":           "lowercase",
		"example.com/fairlead:1.0":       "no tag",
		"example.com/a b":                "expected HOST",
		"example.com/$(id)":              "expected HOST",
		"example.com/a\n":                "expected HOST",
		"fairlead":                       "docker.io/fairlead",
		"https://me:hunter2@example.com": "credentials",
	} {
		err := release.ValidateRegistry(registry)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want an error with %q and no password", registry, err, want)
		}
	}
}
