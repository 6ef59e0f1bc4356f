// Package receipt creates and verifies receipts, which are signed records of changes to clusters. A receipt is one line
// of JSON, signed with a key that all bridges of an installation share.
//
// The signature covers the exact bytes of the line without its last field, so a text editor and openssl are enough to
// verify it. Reformatting the JSON invalidates the signature.
package receipt

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/logs"
)

// receipt holds the signed fields of a receipt.
type receipt struct {
	ReceivedAt  string `json:"received"`
	Account     string `json:"account"`
	User        string `json:"user"`
	ExecutionID string `json:"execution"`
	// Application and Group are omitted if they are empty, so that the receipt of an operation that an older bridge
	// recorded is the same in every export.
	Application string `json:"application,omitempty"`
	Group       string `json:"group,omitempty"`
	Verb        string `json:"verb"`
	Target      string `json:"target"`
	// SHA256 is the hash of the operation's manifests or command. It is empty if the operation may contain a Secret, or
	// if an older bridge version recorded the operation.
	SHA256  string `json:"sha256"`
	Outcome string `json:"outcome"`
	Reason  string `json:"reason,omitempty"`
	// RespondedAt is when Clouddriver received the result. It is empty if Clouddriver never did.
	RespondedAt string `json:"answered,omitempty"`
	ID          string `json:"id"`
	KeyID       string `json:"key"`
}

// signaturePrefix starts the last field of a receipt, which holds the signature. The signature does not cover that
// field.
const signaturePrefix = `,"signature":"`

// Sign returns the signed receipt for a mutation.
func Sign(o *store.Operation, key ed25519.PrivateKey) (line string, err error) {
	receivedAt := time.UnixMilli(o.Started).UTC()
	r := receipt{
		ReceivedAt:  receivedAt.Format(time.RFC3339Nano),
		Account:     o.Account,
		User:        o.User,
		ExecutionID: o.Execution,
		Application: o.Application,
		Group:       o.Group,
		Verb:        o.Verb,
		Target:      o.Target,
		SHA256:      hex.EncodeToString(o.Digest),
		Outcome:     o.Outcome,
		Reason:      o.Reason,
		ID:          o.ID,
		KeyID:       KeyID(key.Public().(ed25519.PublicKey)),
	}
	if o.Duration >= 0 {
		r.RespondedAt = receivedAt.Add(o.Duration).Format(time.RFC3339Nano)
	}
	text, err := json.Marshal(r)
	if err != nil {
		return "", fmt.Errorf("cannot encode the receipt for operation %s: %w", o.ID, err)
	}
	text = logs.JSON(text) // Escape control characters: receipts with user input are shown on terminals.
	encodedSig := base64.StdEncoding.EncodeToString(ed25519.Sign(key, text))
	return strings.TrimSuffix(string(text), "}") + signaturePrefix + encodedSig + `"}`, nil
}

// Verify returns an error unless line is an unmodified receipt that was signed with the given key.
func Verify(line string, key ed25519.PublicKey) error {
	index := strings.LastIndex(line, signaturePrefix)
	if index < 0 {
		return errors.New("not a receipt: the signature is missing")
	}
	text := line[:index] + "}"
	encodedSig, terminated := strings.CutSuffix(line[index+len(signaturePrefix):], `"}`)
	sig, err := base64.StdEncoding.DecodeString(encodedSig)
	if terminated && err == nil && ed25519.Verify(key, []byte(text), sig) {
		return nil
	}
	var r receipt
	if json.Unmarshal([]byte(text), &r) == nil && r.KeyID != KeyID(key) {
		return fmt.Errorf("signed with key %q, but the verification key is %s", r.KeyID, KeyID(key))
	}
	return errors.New("invalid signature: the receipt was modified after it was signed")
}

// KeyID returns a short fingerprint of a key.
func KeyID(key ed25519.PublicKey) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:4])
}

// EncodePublicKey returns the PEM encoding of a public key.
func EncodePublicKey(key ed25519.PublicKey) (string, error) {
	der, err := x509.MarshalPKIXPublicKey(key)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})), err
}

// ParsePublicKey parses the output of EncodePublicKey.
func ParsePublicKey(text string) (ed25519.PublicKey, error) {
	block, _ := pem.Decode([]byte(text))
	if block == nil || block.Type != "PUBLIC KEY" {
		return nil, errors.New("no PEM-encoded public key found; run \"fairlead receipt key\" to get the key")
	}
	key, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		return nil, err
	}
	public, ok := key.(ed25519.PublicKey)
	if !ok {
		return nil, errors.New("not an Ed25519 key; run \"fairlead receipt key\" to get the correct key")
	}
	return public, nil
}
