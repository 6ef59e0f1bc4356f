package config

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestDecodeGroupFile_EncodesTheStoredKeys(t *testing.T) {
	const want = `{"name":"g","accounts":["a"],"maximumFailures":2,"skipAbsent":true,"awaitAbsent":"1m","settle":"5m"}`
	g, err := DecodeGroupFile("g.yaml", []byte("{name: g, accounts: [a], maxFailures: 2, skipDisconnected: true, "+
		"waitForDisconnected: 1m, readinessTimeout: 5m}"))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := json.Marshal(g.Definition()); err != nil || string(got) != want {
		t.Errorf("got %s (%v), want %s", got, err, want)
	}
}

func TestDecodeGroupFile_RejectsAStoredKey(t *testing.T) {
	_, err := DecodeGroupFile("g.yaml", []byte("readinessTimeout: 5m\nsettle: 0s\n"))
	if err == nil || !strings.Contains(err.Error(), "g.yaml:2: settle: unknown setting") {
		t.Errorf("got %v", err)
	}
}

func TestParseGroup_AcceptsOnlyTheStoredKeys(t *testing.T) {
	if _, err := ParseGroup(`{"name":"g","accounts":["a"],"maxFailures":2}`); err == nil ||
		!strings.Contains(err.Error(), "maximumFailures") {
		t.Errorf("got %v, want an error that names the stored key", err)
	}
}
