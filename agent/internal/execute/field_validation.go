package execute

import (
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/cli-runtime/pkg/resource"

	"github.com/fairlead/fairlead/agent/internal/execute/clientschema"
	"github.com/fairlead/fairlead/internal/backoff"
)

// This file accepts the unknown fields that kubectl 1.22 accepts, because Clouddriver's official images default to that
// release up to Spinnaker 2026.2. Clouddriver itself adds such fields to some custom resources. The kubectl of later
// images rejects them, but the rule applies there too, because an agent does not know which kubectl it replaces.
//
// Patches and server-side applies need no such rule, because the API server treats both releases of kubectl alike.

// schemaPublicationDelay is how long the API server may take to add a changed CRD to its OpenAPI v2 document.
const schemaPublicationDelay = 3 * time.Second

// writeWithValidation calls write with strict field validation. If the API server rejects unknown fields that kubectl
// 1.22 would have sent, it calls write again so that the API server drops them. info.Object must be the manifest.
func (r *execution) writeWithValidation(info *resource.Info, write func(fieldValidation string) error) error {
	manifest := info.Object
	strictErr := write(metav1.FieldValidationStrict)
	if !isStrictDecodingError(strictErr) {
		return strictErr
	}

	isValid, err := r.passesClientValidation(manifest)
	if err != nil {
		r.Warn(fmt.Sprintf("rejecting all unknown fields of %s, because the agent cannot read /openapi/v2: %v",
			info.ObjectName(), err))
		return strictErr
	}
	if !isValid {
		return strictErr
	}

	// The API server's own warnings follow, and name only the fields.
	r.Warn(info.ObjectName() + " has unknown fields, which the API server drops")
	return write(metav1.FieldValidationWarn)
}

// isStrictDecodingError reports whether the API server has rejected unknown fields. The status proves that nothing was
// changed. Kubernetes has no reason code for this error.
func isStrictDecodingError(err error) bool {
	isRejected := apierrors.IsBadRequest(err) || apierrors.IsInvalid(err)
	return isRejected && strings.Contains(err.Error(), "strict decoding error: ")
}

// passesClientValidation reports whether kubectl 1.22 would send object to the API server.
func (r *execution) passesClientValidation(object runtime.Object) (bool, error) {
	manifest, ok := object.(*unstructured.Unstructured)
	if !ok {
		return false, fmt.Errorf("the manifest has the unexpected type %T", object)
	}
	client, err := r.UnstructuredClient(schema.GroupVersion{Version: "v1"})
	if err != nil {
		return false, err
	}

	// A stage can deploy a CRD and its resources. An outdated document would miss their typos, or reject new fields.
	if writtenAt := r.schemas.crdWrittenAt.Load(); writtenAt != nil {
		if err := backoff.Sleep(r.ctx, schemaPublicationDelay-time.Since(*writtenAt)); err != nil {
			return false, err
		}
	}

	source := clientschema.Source{Client: client.Client, URL: client.Get().AbsPath("/openapi/v2").URL().String()}
	return r.schemas.validator.IsValid(r.ctx, source, manifest)
}
