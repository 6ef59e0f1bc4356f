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

// digest is what receipts know a change by: the SHA-256 of its manifests as they were sent. Of other commands it is
// that of their JSON, which is written in one way alone: with sorted keys and without spaces, as "jq -cS" does it.
//
// Secrets have none. Everybody who may read the history could try out passwords with it.
func digest(op *linkv1.Operation) []byte {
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
	command.Caller = nil // who asked is another fact
	text, err := protojson.Marshal(command)
	if err != nil {
		return nil // a text that is no UTF-8, which no agent takes
	}
	var decoded any
	if json.Unmarshal(text, &decoded) != nil {
		return nil // what protojson writes can be read
	}
	var sorted bytes.Buffer
	encoder := json.NewEncoder(&sorted)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(decoded) // so it can be written again
	return sha256Sum(bytes.TrimSuffix(sorted.Bytes(), []byte("\n")))
}

func sha256Sum(text []byte) []byte {
	s := sha256.Sum256(text)
	return s[:]
}
