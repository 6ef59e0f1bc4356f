package operations

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/redact"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// mutationDigest returns the hash that identifies a mutation in receipts. For a mutation with manifests, it is the
// SHA-256 of the manifests as they were sent. For any other mutation, it is the SHA-256 of the command's canonical
// JSON, with sorted keys and no spaces, as "jq -cS" prints it.
//
// mutationDigest returns nil for payloads that may contain a Secret, because anyone who can read the history could use
// the hash to guess passwords.
func mutationDigest(op *linkv1.Operation) []byte {
	hasPayload := op.GetApply() != nil || op.GetCreate() != nil || op.GetReplace() != nil || op.GetPatch() != nil
	if hasPayload && redact.MayTouchSecret(op) {
		return nil
	}
	for _, manifests := range [][]byte{op.GetApply().GetManifests(), op.GetCreate().GetManifests(),
		op.GetReplace().GetManifests()} {
		if len(manifests) > 0 {
			return sha256Sum(manifests)
		}
	}
	command := proto.CloneOf(op)
	command.Caller = nil // The caller is recorded separately.
	text, err := protojson.Marshal(command)
	if err != nil {
		return nil // The command has invalid UTF-8, so no agent would accept it.
	}
	var decoded any
	if json.Unmarshal(text, &decoded) != nil {
		return nil // Unreachable: protojson writes valid JSON.
	}
	var sorted bytes.Buffer
	encoder := json.NewEncoder(&sorted)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(decoded) // Decoded JSON can always be encoded.
	return sha256Sum(bytes.TrimSuffix(sorted.Bytes(), []byte("\n")))
}

func sha256Sum(text []byte) []byte {
	s := sha256.Sum256(text)
	return s[:]
}
