package rollback

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/klauspost/compress/zstd"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/internal/safeyaml"
)

// This file defines what a rollout stores for a rollback.

const (
	// MaxStoredBytes limits one stored value after compression, and MaxDecodedBytes limits it before compression.
	MaxStoredBytes, MaxDecodedBytes = 4 << 20, 32 << 20
	// maxConcurrentCodings limits the values that are compressed or decompressed at the same time.
	maxConcurrentCodings = 2
)

// ErrTooLarge means that a value exceeds MaxStoredBytes or MaxDecodedBytes.
var ErrTooLarge = fmt.Errorf("the resources exceed %d MiB, or %d MiB after compression", MaxDecodedBytes>>20,
	MaxStoredBytes>>20)

// errInvalidState replaces the errors of the JSON package, which could quote a Secret.
var errInvalidState = errors.New("the state is not valid JSON")

// Entry is one object before a rollout changed it.
type Entry struct {
	// Ref is the object as the rollout's plan names it. Its namespace may be empty.
	Ref kube.Ref `json:"ref"`
	// Before is the object as it was read from the cluster. It is empty if the object did not exist.
	Before json.RawMessage `json:"before,omitempty"`
	// IsUncertain is true if the rollout may have changed the object before it was read.
	IsUncertain bool   `json:"uncertain,omitempty"`
	Intent      Intent `json:"intent"`
	// Adoptable is set for a workload that the rollout creates. It is nil if the lists failed, and in states of 0.3.0.
	Adoptable *Adoptable `json:"adoptable,omitempty"`
}

// Adoptable lists the objects that matched a workload's selector before the workload was created. Timestamps cannot
// replace this list, because they have whole seconds and a controller creates its first pods within a second.
type Adoptable struct {
	UIDs []string `json:"uids,omitempty"`
}

// Intent describes what the rollout's steps do to an object.
type Intent struct {
	// Manifest is the manifest of an apply, a create or a replace.
	Manifest json.RawMessage `json:"manifest,omitempty"`
	// ExpectedHash is the kube.Fingerprint.ContentHash that the dry run predicted, if any.
	ExpectedHash string `json:"expected,omitempty"`
	Applies      bool   `json:"applies,omitempty"`
	IsServerSide bool   `json:"serverSide,omitempty"`
	FieldManager string `json:"manager,omitempty"`

	Deletes  bool   `json:"deletes,omitempty"`
	Restarts bool   `json:"restarts,omitempty"`
	Replicas *int32 `json:"replicas,omitempty"`
	// PatchType is "json", "merge" or "strategic" if Patch is set.
	PatchType      string `json:"patchType,omitempty"`
	Patch          string `json:"patch,omitempty"`
	IsTrafficPatch bool   `json:"traffic,omitempty"`
	// MayTouchSecret is true if that field of any step is true.
	MayTouchSecret bool `json:"secret,omitempty"`
}

// AddStep records a step that changes the object.
func (in *Intent) AddStep(step plan.Step) {
	in.MayTouchSecret = in.MayTouchSecret || step.MayTouchSecret
	switch op, patch := step.Op, plan.AsPatch(step.Op); {
	case step.Manifest != nil:
		in.Manifest, in.Applies = kube.Manifests(op), op.GetApply() != nil
		in.IsServerSide, in.FieldManager = op.GetApply().GetServerSide(), op.GetApply().GetFieldManager()
	case op.GetDelete() != nil:
		in.Deletes = true
	case op.GetScale() != nil:
		in.Replicas = new(op.GetScale().GetReplicas())
	case op.GetRolloutRestart() != nil:
		in.Restarts = true
	case patch != nil:
		content, _ := safeyaml.PatchToJSON(patch.GetPatch()) // The dry run has rejected an invalid patch.
		in.PatchType, in.Patch, in.IsTrafficPatch = patch.GetType(), string(content), step.IsTrafficPatch
	}
}

// OnlyScales reports whether the rollout changes nothing but the number of replicas.
func (in Intent) OnlyScales() bool { return in.Replicas != nil && in.Manifest == nil }

// Outcome is what a rollout did to one object. An object without an Outcome may or may not have been changed.
type Outcome struct {
	Ref kube.Ref `json:"ref"`
	// IsUnchanged is true if the rollout certainly did not change the object.
	IsUnchanged bool `json:"unchanged,omitempty"`
	// After is the object as the rollout left it. It is empty if the rollout deleted the object.
	After json.RawMessage `json:"after,omitempty"`
	// WasCreated is whether the API server created the object for the rollout's request. It is nil if that is unknown.
	WasCreated *bool `json:"created,omitempty"`
}

// Codec compresses stored values. It is safe for concurrent use.
type Codec struct {
	encoder *zstd.Encoder
	decoder *zstd.Decoder
}

// NewCodec returns a Codec.
func NewCodec() *Codec {
	// The constructors fail only for invalid options. Without a stream, they start no goroutine.
	encoder, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(1<<20),
		zstd.WithEncoderConcurrency(maxConcurrentCodings), zstd.WithLowerEncoderMem(true))
	decoder, _ := zstd.NewReader(nil, zstd.WithDecoderMaxMemory(MaxDecodedBytes),
		zstd.WithDecoderConcurrency(maxConcurrentCodings))
	return &Codec{encoder: encoder, decoder: decoder}
}

// Encode returns the compressed JSON of a value. Entry.Before and Outcome.After must be valid JSON.
func (c *Codec) Encode(value any) ([]byte, error) {
	content, err := marshalState(value)
	if err != nil {
		return nil, errInvalidState
	}
	if len(content) > MaxDecodedBytes {
		return nil, ErrTooLarge
	}
	if content = c.encoder.EncodeAll(content, nil); len(content) > MaxStoredBytes {
		return nil, ErrTooLarge
	}
	return content, nil
}

// marshalState is like json.Marshal, but copies the objects in entries and outcomes as they are. They are most of a
// state, and validating them again would take as long as compressing them.
func marshalState(value any) ([]byte, error) {
	switch list := value.(type) {
	case []Entry:
		return marshalList(list, "before", func(e *Entry) *json.RawMessage { return &e.Before })
	case []Outcome:
		return marshalList(list, "after", func(o *Outcome) *json.RawMessage { return &o.After })
	}
	return json.Marshal(value)
}

// marshalList encodes a list of structs. field returns the field that is copied, whose JSON name is name.
func marshalList[T any](list []T, name string, field func(*T) *json.RawMessage) ([]byte, error) {
	parts := [][]byte{[]byte("[")}
	for i, item := range list {
		raw := *field(&item)
		*field(&item) = nil
		rest, err := json.Marshal(item)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			parts = append(parts, []byte(","))
		}
		if len(raw) == 0 {
			parts = append(parts, rest)
		} else { // The struct has other fields, so rest starts with a brace and a field name.
			parts = append(parts, []byte(`{"`+name+`":`), raw, []byte(","), rest[1:])
		}
	}
	return bytes.Join(append(parts, []byte("]")), nil), nil
}

// Decode is the inverse of Encode.
func (c *Codec) Decode(compressed []byte, value any) error {
	content, err := c.decoder.DecodeAll(compressed, nil)
	if err == nil && json.Unmarshal(content, value) != nil {
		return errInvalidState
	}
	return err
}

// IsCompressed reports whether content is a result of a Codec, rather than plain JSON.
func IsCompressed(content []byte) bool { return new(zstd.Header).Decode(content) == nil }
