package receipt

import (
	"crypto/ed25519"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

func newKey(t *testing.T) (ed25519.PublicKey, ed25519.PrivateKey) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	return public, private
}

func TestVerify_AcceptsOnlyUnmodifiedReceipts(t *testing.T) {
	public, private := newKey(t)
	other, _ := newKey(t)
	o := &store.Operation{ID: "7f", Account: "prod", User: `ada","signature":"`, Verb: "apply", Target: "web/Größe \u202e",
		Started: 1_800_000_000_000, Duration: 1500 * time.Millisecond, Outcome: "failed", Reason: "<b>\x1b[31m",
		Digest: make([]byte, 32)}
	line, err := Sign(o, private)
	if err != nil {
		t.Fatal(err)
	}
	var parsed struct{ Received, Answered, User, SHA256, Reason string }
	if err := json.Unmarshal([]byte(line), &parsed); err != nil || parsed.Received != "2027-01-15T08:00:00Z" ||
		parsed.Answered != "2027-01-15T08:00:01.5Z" || parsed.User != o.User || parsed.Reason != o.Reason ||
		parsed.SHA256 != strings.Repeat("00", 32) || strings.ContainsAny(line, "\x1b\u202e\n") {
		t.Errorf("%+v, %v\n%s", parsed, err, line)
	}
	for changed, want := range map[string]string{
		line:                                     "",
		strings.Replace(line, "prod", "test", 1): "was modified",
		strings.Replace(line, "failed", "succeeded", 1):     "was modified",
		strings.Replace(line, `":"`, `": "`, 1):             "was modified",
		line + " ":                                          "was modified",
		line[:len(line)-3] + `"}`:                           "was modified",
		strings.Replace(line, KeyID(public), "00000000", 1): `signed with key "00000000"`,
		`{"account":"prod"}`:                                "the signature is missing",
		"":                                                  "the signature is missing",
	} {
		err := Verify(changed, public)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%v, want %q of\n%s", err, want, changed)
		}
	}
	if err := Verify(line, other); err == nil || !strings.Contains(err.Error(), KeyID(other)) {
		t.Errorf("with another key: %v", err)
	}
}

func TestPublicKey_RoundTripsThroughPEM(t *testing.T) {
	public, _ := newKey(t)
	text, err := EncodePublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	if parsed, err := ParsePublicKey(text); err != nil || !parsed.Equal(public) {
		t.Error(err)
	}
	for _, text := range []string{"", "x", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
		"-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n"} {
		if _, err := ParsePublicKey(text); err == nil {
			t.Errorf("%q was accepted as a key", text)
		}
	}
}

func TestSign_CoversApplicationAndGroupOnlyIfKnown(t *testing.T) {
	public, private := newKey(t)
	line, err := Sign(&store.Operation{ID: "7f", Application: "shop", Group: "prod"}, private)
	if err != nil || Verify(line, public) != nil || !strings.Contains(line, `"application":"shop","group":"prod"`) {
		t.Errorf("got %s, %v", line, err)
	}
	for _, value := range []string{`"shop"`, `"prod"`} {
		if Verify(strings.Replace(line, value, `"other"`, 1), public) == nil {
			t.Errorf("the signature does not cover %s", value)
		}
	}
	line, err = Sign(&store.Operation{ID: "7f"}, private)
	if err != nil || strings.Contains(line, `"application"`) || strings.Contains(line, `"group"`) {
		t.Errorf("got %s, %v, want neither field", line, err)
	}
}
