package plugin

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// accountEntry is an account of an accountList.
type accountEntry struct {
	source      call.Account
	isTentative bool
	// kindSetID names the account's set of custom kinds, or is empty.
	kindSetID string
	digest    contentDigest
	// message takes several kilobytes, so it is nil unless the plugin is likely to need it again.
	message *clouddriverv1.Account
}

// isCurrent reports whether encoding the account again would give the same message.
func (e *accountEntry) isCurrent(a call.Account, isTentative bool) bool {
	return e.isTentative == isTentative && e.source.IsGroup == a.IsGroup &&
		proto.Equal(e.source.Declaration, a.Declaration) &&
		slices.Equal(e.source.ExtraTableTypes, a.ExtraTableTypes) &&
		slices.EqualFunc(e.source.ClusterInfo.GetCustomResources(), a.ClusterInfo.GetCustomResources(),
			func(x, y *linkv1.CustomResource) bool { return x == y || proto.Equal(x, y) })
}

// encode sets the entry's message and digest.
func (e *accountEntry) encode(isPolling, isCompact bool) error {
	message, err := accountToProto(e.source, isPolling, isCompact)
	if err != nil {
		return err
	}
	message.Tentative = e.isTentative
	message.CustomKindSet = e.kindSetID
	e.message = message
	e.digest, err = computeDigest(message)
	return err
}

// kindSet is an encoded set of custom kinds. Consecutive accounts usually have the same set.
type kindSet struct {
	resources []*linkv1.CustomResource
	message   *clouddriverv1.CustomKindSet
	id        string
}

// update encodes resources if they differ. It compares pointers, because the registry shares equal resources.
func (k *kindSet) update(resources []*linkv1.CustomResource) error {
	if slices.Equal(k.resources, resources) {
		return nil
	}
	message := &clouddriverv1.CustomKindSet{Namespaced: make(map[string]bool, len(resources))}
	for _, r := range resources {
		message.Namespaced[r.GetKubernetesKind()] = r.GetNamespaced()
	}
	id, err := computeDigest(message)
	if err != nil {
		return err
	}
	*k = kindSet{resources: resources, message: message, id: id.String()}
	return nil
}

// contentDigest is the hash of a message, or the XOR of the hashes of a set of messages.
type contentDigest [16]byte

func (d contentDigest) String() string { return hex.EncodeToString(d[:]) }

// toggle adds a message to the digest of a set, or removes the message if it was added before.
func (d *contentDigest) toggle(message contentDigest) { subtle.XORBytes(d[:], d[:], message[:]) }

// computeDigest hashes the content of a message.
func computeDigest(message proto.Message) (contentDigest, error) {
	content, err := proto.MarshalOptions{Deterministic: true}.Marshal(message)
	if err != nil {
		return contentDigest{}, fmt.Errorf("cannot encode the accounts: %w", err)
	}
	sum := sha256.Sum256(content)
	return contentDigest(sum[:]), nil
}
