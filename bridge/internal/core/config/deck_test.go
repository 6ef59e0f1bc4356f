package config_test

import (
	"strings"
	"testing"
)

func TestParse_ValidatesDeckURL(t *testing.T) {
	for value, want := range map[string]string{
		"https://spinnaker.example.com":            "",
		"http://localhost:9000/deck/":              "",
		"spinnaker.example.com":                    "must be an http or https URL",
		"javascript:alert(1)":                      "must be an http or https URL",
		"https://":                                 "must be an http or https URL",
		"https://spinnaker.example.com/#/search":   "without a query or a fragment",
		"https://me:hunter2@spinnaker.example.com": "must not contain credentials",
	} {
		c, err := parseWithEnv(minimalConfig, map[string]string{"FAIRLEAD_DECK_URL": value})
		switch {
		case want == "" && (err != nil || c.Deck.URL != value):
			t.Errorf("%s: got %v, want the URL to be accepted", value, err)
		case want != "" && (err == nil || !strings.Contains(err.Error(), want) ||
			!strings.Contains(err.Error(), "deck.url") || strings.Contains(err.Error(), "hunter2")):
			t.Errorf("%s: got %v, want an error with the key and %q, and no password", value, err, want)
		}
	}
}
