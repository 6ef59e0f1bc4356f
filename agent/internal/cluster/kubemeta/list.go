// Package kubemeta reads the names and versions of resources from a list response, one resource at a time.
//
// It accepts protobuf and JSON. An API server encodes metadata much faster as protobuf, and does so for custom
// resources too, but an aggregated API server may offer only JSON.
package kubemeta

import (
	"bufio"
	"fmt"
	"io"

	kjson "sigs.k8s.io/json"

	"github.com/fairlead/fairlead/agent/internal/cluster/kubejson"
)

// Accept is the Accept header that requests the responses that ReadList can read, the cheapest first.
const Accept = "application/vnd.kubernetes.protobuf;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1," +
	"application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"

// Item identifies one version of a resource.
type Item struct {
	Namespace       string `json:"namespace"`
	Name            string `json:"name"`
	UID             string `json:"uid"`
	ResourceVersion string `json:"resourceVersion"`
}

// Page holds the metadata of one page of a list. ContinueToken is empty on the last page.
type Page struct {
	ResourceVersion, ContinueToken string
}

// ReadList passes each resource of a list response to onItem. It returns an error if the response is incomplete.
func ReadList(body io.Reader, onItem func(Item)) (Page, error) {
	r := bufio.NewReader(body)
	prefix, err := r.Peek(len(protobufPrefix))
	if err != nil {
		return Page{}, fmt.Errorf("read the list response: %w", err)
	}
	if string(prefix) == protobufPrefix {
		return readProtobufList(r, onItem)
	}
	page, err := kubejson.ReadList(r, func(raw []byte) error {
		item, err := DecodeJSONItem(raw)
		if err == nil {
			onItem(item)
		}
		return err
	})
	return Page{ResourceVersion: page.ResourceVersion, ContinueToken: page.ContinueToken}, err
}

// DecodeJSONItem returns the name and version of a resource that is encoded as JSON.
func DecodeJSONItem(raw []byte) (Item, error) {
	var object struct {
		Metadata Item `json:"metadata"`
	}
	err := kjson.UnmarshalCaseSensitivePreserveInts(raw, &object)
	return object.Metadata, err
}
