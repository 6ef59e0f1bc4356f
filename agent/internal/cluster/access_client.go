package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"golang.org/x/time/rate"
	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/agent/internal/cluster/transport"
	"github.com/fairlead/fairlead/internal/accessreport"
)

const (
	// accessCheckRateShare is the share of an API server's inventory rate that all access checks together may use.
	accessCheckRateShare = 0.25
	accessCheckBurst     = 10
	// unusedNamespace has no RoleBindings, so its rules are the cluster-wide rules. A rules review needs a namespace,
	// which does not have to exist.
	unusedNamespace = "fairlead-access-review"
	reviewsPath     = "/apis/authorization.k8s.io/v1/"
)

var errReviewsUnavailable = errors.New("the API server does not offer access reviews to the account")

// accessClient sends the requests of access checks. None of them changes the cluster.
type accessClient struct {
	rest    *rest.RESTClient
	limiter *rate.Limiter
}

func (c *Cluster) newAccessClient(ctx context.Context) (*accessClient, error) {
	// These timeouts exclude the wait for the rate limits, so a busy agent does not blame the API server.
	client, err := newCoreClient(c.connection.restConfig(&transport.Transport{
		Context:       ctx,
		Next:          c.connection.transports,
		RateLimiter:   c.limits.inventoryLimiter,
		HeaderTimeout: c.timing.accessRequestTimeout,
		StallTimeout:  c.timing.accessRequestTimeout,
		MaxBodyBytes:  maxResponseBytes,
	}))
	return &accessClient{rest: client, limiter: c.limits.accessCheckLimiter}, err
}

func (c *accessClient) send(ctx context.Context, request *rest.Request, response any) error {
	if err := c.limiter.Wait(ctx); err != nil {
		return err
	}
	// A denial is an expected result, which must not start a check of the credentials.
	result := request.MaxRetries(0).Do(context.WithValue(ctx, authCheckKey{}, true))
	body, err := result.Raw()
	if err != nil {
		return result.Error() // Unlike err, this error has the API server's Status.
	}
	return json.Unmarshal(body, response)
}

// createReview sends a review, and fills in its status.
func (c *accessClient) createReview(ctx context.Context, resource string, review any) error {
	body, err := json.Marshal(review)
	if err != nil {
		return err
	}
	request := c.rest.Post().AbsPath(reviewsPath+resource).SetHeader("Content-Type", "application/json").Body(body)
	err = c.send(ctx, request, review)
	if isNotOffered(err) {
		return errReviewsUnavailable
	}
	return err
}

// isNotOffered reports whether the API server, or a gateway in front of it, rejects this type of request.
func isNotOffered(err error) bool {
	return apierrors.IsForbidden(err) || apierrors.IsNotFound(err) || apierrors.IsMethodNotSupported(err) ||
		apierrors.IsBadRequest(err)
}

func (c *accessClient) listRules(ctx context.Context,
	namespace string) (authorizationv1.SubjectRulesReviewStatus, error) {
	review := &authorizationv1.SelfSubjectRulesReview{}
	review.SetGroupVersionKind(authorizationv1.SchemeGroupVersion.WithKind("SelfSubjectRulesReview"))
	review.Spec.Namespace = cmp.Or(namespace, unusedNamespace)
	err := c.createReview(ctx, "selfsubjectrulesreviews", review)
	if errors.Is(err, errReviewsUnavailable) {
		return authorizationv1.SubjectRulesReviewStatus{Incomplete: true}, nil
	}
	return review.Status, err
}

func (c *accessClient) isAllowed(ctx context.Context, namespace string, p permission) (bool, error) {
	if p.isClusterScoped {
		namespace = ""
	}
	review := &authorizationv1.SelfSubjectAccessReview{}
	review.SetGroupVersionKind(authorizationv1.SchemeGroupVersion.WithKind("SelfSubjectAccessReview"))
	review.Spec.ResourceAttributes = &authorizationv1.ResourceAttributes{Namespace: namespace, Verb: p.verb,
		Group: p.group, Resource: p.resource, Subresource: p.subresource}
	err := c.createReview(ctx, "selfsubjectaccessreviews", review)
	return review.Status.Allowed, err
}

// scopeQuery selects what to review in a namespace.
type scopeQuery struct {
	permissions []permission
	// inherited has a result letter for each permission. Only the denied permissions are reviewed.
	inherited string
	// maxSingleReviews limits the permissions that are reviewed one by one if the rules are incomplete.
	maxSingleReviews int
}

// reviewScope returns a result letter for each permission in a namespace.
func (c *accessClient) reviewScope(ctx context.Context, namespace string, query scopeQuery) (string, error) {
	letters := []byte(query.inherited)
	if !slices.Contains(letters, accessreport.Denied) {
		return query.inherited, nil
	}
	rules, err := c.listRules(ctx, namespace)
	if err != nil {
		return "", err
	}

	var ungranted []int
	for i, p := range query.permissions {
		if slices.ContainsFunc(rules.ResourceRules, p.isGrantedBy) {
			letters[i] = accessreport.Allowed
		} else if letters[i] == accessreport.Denied {
			ungranted = append(ungranted, i)
		}
	}
	if !rules.Incomplete {
		return string(letters), nil
	}

	// A webhook authorizer lists no rules. If it grants none of the first permissions, the rules count as complete.
	sampleSize := min(len(ungranted), query.maxSingleReviews)
	hasUnlistedGrants := false
	for _, i := range ungranted[:sampleSize] {
		isAllowed, err := c.isAllowed(ctx, namespace, query.permissions[i])
		if err != nil {
			return "", err
		}
		if isAllowed {
			letters[i] = accessreport.Allowed
			hasUnlistedGrants = true
		}
	}
	if hasUnlistedGrants {
		for _, i := range ungranted[sampleSize:] {
			letters[i] = accessreport.NotReviewed
		}
	}
	return string(letters), nil
}
