package config

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestDecodeGroupFile_StoresFlagNamesAsReleasedKeys(t *testing.T) {
	const want = `{"name":"g","accounts":["a"],"maximumFailures":2,"skipAbsent":true,"awaitAbsent":"1m","settle":"5m"}`
	for _, settings := range []string{
		"maxFailures: 2, skipDisconnected: true, waitForDisconnected: 1m, readinessTimeout: 5m",
		"maximumFailures: 2, skipabsent: true, awaitAbsent: 1m, settle: 5m",
	} {
		g, err := DecodeGroupFile("g.yaml", []byte("{name: g, accounts: [a], "+settings+"}"))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := json.Marshal(g.Definition()); err != nil || string(got) != want {
			t.Errorf("%s: got %s (%v), want %s", settings, got, err, want)
		}
	}
}

func TestDecodeGroupFile_RejectsBothNamesOfASetting(t *testing.T) {
	_, err := DecodeGroupFile("g.yaml", []byte("readinessTimeout: 5m\nsettle: 0s\n"))
	if err == nil ||
		!strings.Contains(err.Error(), `g.yaml:2: readinessTimeout: readinessTimeout is "5m", but settle is "0s"`) {
		t.Errorf("got %v", err)
	}
}

func TestParseGroup_RejectsKeysThatOlderBridgesCannotRead(t *testing.T) {
	if _, err := ParseGroup(`{"name":"g","accounts":["a"],"maxFailures":2}`); err == nil ||
		!strings.Contains(err.Error(), "maximumFailures") {
		t.Errorf("got %v, want an error that names the stored key", err)
	}
}
