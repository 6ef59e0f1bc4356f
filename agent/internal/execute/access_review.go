package execute

import (
	"context"
	"fmt"
	"strings"

	authorizationv1 "k8s.io/api/authorization/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	authorizationclient "k8s.io/client-go/kubernetes/typed/authorization/v1"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// IsAllowed reports whether the cluster grants the account's own identity access to the named resource. An empty name
// means every resource.
func (e *Executor) IsAllowed(ctx context.Context, access *linkv1.Access, name string) (bool, error) {
	config, err := e.cluster.Client(ctx).ToRESTConfig()
	if err != nil {
		return false, err
	}
	config.ContentType = runtime.ContentTypeJSON
	client, err := authorizationclient.NewForConfig(config)
	if err != nil {
		return false, err
	}

	resource, subresource, _ := strings.Cut(access.GetResource(), "/")
	review := &authorizationv1.SelfSubjectAccessReview{}
	review.Spec.ResourceAttributes = &authorizationv1.ResourceAttributes{
		Verb:        access.GetVerb(),
		Group:       access.GetGroup(),
		Resource:    resource,
		Subresource: subresource,
		Namespace:   access.GetNamespace(),
		Name:        name,
	}
	review, err = client.SelfSubjectAccessReviews().Create(ctx, review, metav1.CreateOptions{})
	if err != nil {
		return false, fmt.Errorf("cannot review the permission to %s %s: %w", access.GetVerb(), resource, err)
	}
	return review.Status.Allowed, nil
}
