package embedded

import (
	"fmt"
	"net/http"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kjson "sigs.k8s.io/json"
)

// hasServiceAccount reports whether the service account that a token was issued for still exists with the same UID.
func (c *Cluster) hasServiceAccount(namespace string, account serviceAccountRef) bool {
	stored, ok := c.serviceAccounts.store.Get(namespace, account.Name)
	return ok && stored.UID == account.UID
}

// handleReview handles authentication and authorization reviews. Every authenticated user has full permissions.
func (c *Cluster) handleReview(r *request, user string) error {
	if r.httpRequest.Method != http.MethodPost {
		return apierrors.NewMethodNotSupported(r.kind.groupResource(), r.httpRequest.Method)
	}
	o, err := r.readObject()
	if err != nil {
		return err
	}
	allowed := authorizationv1.SubjectAccessReviewStatus{
		Allowed: true, Reason: "whoever the embedded cluster knows may do everything",
	}
	switch o := o.(type) {
	case *authorizationv1.SelfSubjectAccessReview:
		o.Status = allowed
	case *authorizationv1.SubjectAccessReview:
		o.Status = allowed
	case *authorizationv1.LocalSubjectAccessReview:
		o.Status = allowed
	case *authorizationv1.SelfSubjectRulesReview:
		all := []string{"*"}
		o.Status = authorizationv1.SubjectRulesReviewStatus{
			ResourceRules:    []authorizationv1.ResourceRule{{Verbs: all, APIGroups: all, Resources: all}},
			NonResourceRules: []authorizationv1.NonResourceRule{{Verbs: all, NonResourceURLs: all}},
		}
	case *authenticationv1.SelfSubjectReview:
		o.Status.UserInfo = userInfo(user)
	case *authenticationv1.TokenReview:
		name, authenticated := c.identity.authenticateToken(o.Spec.Token, c.hasServiceAccount)
		if o.Status.Authenticated = authenticated; authenticated {
			o.Status.User, o.Status.Audiences = userInfo(name), o.Spec.Audiences
		} else {
			o.Status.Error = "the embedded cluster does not know the token"
		}
	}
	return r.writeObject(http.StatusCreated, o, nil)
}

func userInfo(name string) authenticationv1.UserInfo {
	groups := []string{"system:authenticated"}
	if name == adminUser {
		groups = append(groups, "system:masters")
	}
	return authenticationv1.UserInfo{Username: name, Groups: groups}
}

// decodeInto decodes the body of a subresource request whose type is not a served kind.
func (r *request) decodeInto(o any) error {
	raw, err := r.readBody()
	if err != nil {
		return err
	}
	if err := kjson.UnmarshalCaseSensitivePreserveInts(raw, o); err != nil {
		return apierrors.NewBadRequest(err.Error())
	}
	return nil
}

// handleTokenRequest issues a token for a service account.
func (c *Cluster) handleTokenRequest(r *request) error {
	const defaultExpirationSeconds = 3600
	tokenRequest := &authenticationv1.TokenRequest{}
	if err := r.decodeInto(tokenRequest); err != nil {
		return err
	}
	stored, ok := c.serviceAccounts.store.Get(r.namespace, r.name)
	if !ok {
		return apierrors.NewNotFound(r.kind.groupResource(), r.name)
	}
	if setIfNil(&tokenRequest.Spec.ExpirationSeconds, defaultExpirationSeconds); len(tokenRequest.Spec.Audiences) == 0 {
		tokenRequest.Spec.Audiences = []string{issuer}
	}
	expires := time.Now().Add(time.Duration(*tokenRequest.Spec.ExpirationSeconds) * time.Second)
	token, err := c.identity.signToken(r.namespace, serviceAccountRef{Name: stored.Name, UID: stored.UID},
		tokenRequest.Spec.Audiences, expires)
	if err != nil {
		return err
	}
	tokenRequest.TypeMeta = metav1.TypeMeta{Kind: "TokenRequest",
		APIVersion: authenticationv1.SchemeGroupVersion.String()}
	tokenRequest.Name, tokenRequest.Namespace = r.name, r.namespace
	tokenRequest.Status = authenticationv1.TokenRequestStatus{Token: token,
		ExpirationTimestamp: metav1.Time{Time: expires}}
	return r.writeJSON(http.StatusCreated, tokenRequest)
}

// handleBindOrEvict binds a pod to a node or evicts it.
func (c *Cluster) handleBindOrEvict(r *request) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := r.newWrite(c, "", nil)
	if w.subresource = ""; r.subresource == "eviction" {
		var eviction policyv1.Eviction
		if err := r.decodeInto(&eviction); err != nil {
			return err
		}
		opts := eviction.DeleteOptions
		if opts == nil {
			opts = &metav1.DeleteOptions{}
		}
		if _, _, err := w.delete(opts); err != nil {
			return err
		}
		return r.writeJSON(http.StatusCreated, metav1.Status{
			TypeMeta: metav1.TypeMeta{Kind: "Status", APIVersion: "v1"},
			Status:   metav1.StatusSuccess,
			Code:     http.StatusCreated,
		})
	}
	var binding corev1.Binding
	if err := r.decodeInto(&binding); err != nil {
		return err
	}
	old, err := w.read()
	if err != nil {
		return err
	}
	pod := old.DeepCopyObject().(*corev1.Pod)
	if pod.Spec.NodeName != "" {
		return apierrors.NewConflict(
			r.kind.groupResource(), r.name, fmt.Errorf("pod %s is already assigned to node %q", r.name,
				pod.Spec.NodeName),
		)
	}
	pod.Spec.NodeName = binding.Target.Name
	pod.Status.Conditions = append(pod.Status.Conditions, corev1.PodCondition{
		Type: corev1.PodScheduled, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now(),
	})
	w.store(old, pod)
	return r.writeJSON(http.StatusCreated, metav1.Status{
		TypeMeta: metav1.TypeMeta{Kind: "Status", APIVersion: "v1"},
		Status:   metav1.StatusSuccess,
		Code:     http.StatusCreated,
	})
}
