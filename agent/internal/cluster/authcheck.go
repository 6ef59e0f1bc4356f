package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/discovery"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/wake"
)

// This file checks whether the API server accepts the account's credentials. Open watches keep running after
// credentials are revoked, so an explicit check runs after the credentials change and after every 401 or 403 response.

// authCheckKey is a context key that marks the requests that checkCredentials sends. A 401 or 403 response to such a
// request must not trigger another credentials check.
type authCheckKey struct{}

// needsAuthCheck reports whether the credentials must be checked after response. That is the case after a 401 or 403,
// unless request r is itself part of a check.
func needsAuthCheck(r *http.Request, response *http.Response) bool {
	return (response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden) &&
		r.Context().Value(authCheckKey{}) == nil
}

// requestAuthCheck schedules an auth check without blocking.
func (r *transportSet) requestAuthCheck() {
	wake.Notify(r.authCheckRequests)
}

// runAuthChecks checks the credentials on request until ctx is canceled. While the credentials are rejected, it retries
// with backoff.
func (c *Cluster) runAuthChecks(ctx context.Context) {
	retry := backoff.Backoff{BaseDelay: c.timing.authCheckDelay, MaxDelay: c.timing.maxAuthCheckDelay}
	lastProblem := ""
	for {
		var retryTimer <-chan time.Time
		if lastProblem != "" {
			retryTimer = time.After(retry.Next())
		}
		select {
		case <-ctx.Done():
			return
		case <-c.connection.transports.authCheckRequests:
		case <-retryTimer:
		}
		checkedTransport := c.connection.transports.current.Load()
		problem, err := c.checkCredentials(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			// The check was inconclusive, so record nothing. If the API server does not respond, Cluster.reachability
			// reports that problem.
		case !c.setCredentialsProblem(checkedTransport, problem):
			// Discard the result if the credentials changed during the check.
		case problem.code == "":
			retry.Reset()
			if lastProblem != "" {
				c.log.Info("API server accepts the account's credentials again", "server", c.connection.server)
			}
			lastProblem = ""
		default:
			if lastProblem != problem.message {
				c.log.Error("API server rejected the account's credentials", "error", problem.message)
			}
			lastProblem = problem.message
		}
		select {
		case <-ctx.Done():
			return
		case <-checkedTransport.replaced:
		case <-time.After(c.timing.authCheckDelay):
			// Limit the rate of checks, because many requests can be rejected at once.
		}
	}
}

// setCredentialsProblem records why the API server rejects the credentials of checkedTransport. An empty problem means
// that the credentials are accepted. If the account has switched to new credentials since the check,
// setCredentialsProblem records nothing and returns false.
func (c *Cluster) setCredentialsProblem(checkedTransport *credentialedTransport, problem accountProblem) bool {
	c.credentialsMu.Lock()
	defer c.credentialsMu.Unlock()
	if checkedTransport != c.connection.transports.current.Load() {
		return false
	}
	c.infoCollector.setProblem(credentialsProblemKey, problem)
	return true
}

var errAccessUnknown = errors.New("access has not been checked for every kind yet")

// checkCredentials returns why the API server rejects the current credentials, if it does. It returns an error if
// the check is inconclusive.
func (c *Cluster) checkCredentials(ctx context.Context) (accountProblem, error) {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, authCheckKey{}, true), clusterCheckTimeout)
	defer cancel()
	client, err := discovery.NewDiscoveryClientForConfig(c.connection.inventoryConfig(ctx))
	if err != nil {
		return accountProblem{}, err
	}
	// Request /api because it requires authentication, unlike /version.
	switch err := client.RESTClient().Get().AbsPath("/api").Do(ctx).Error(); {
	case apierrors.IsUnauthorized(err):
		message := c.connection.transports.current.Load().unauthorizedMessage(time.Now())
		return accountProblem{reasoncode.Unauthorized, message}, nil
	case err != nil && !isForbidden(err):
		return accountProblem{}, err
	}
	return c.checkAllKindsForbidden(ctx)
}

// unauthorizedMessage describes a 401 response and how to fix it.
func (r *credentialedTransport) unauthorizedMessage(now time.Time) string {
	text := fmt.Sprintf("API server %s rejected the account's credentials (401 Unauthorized)", r.server)
	if expiry := r.access.ExpiryProblem(now); expiry != "" {
		text += ": " + expiry
	}
	if r.access.RejectionHint != "" {
		text += "; " + r.access.RejectionHint
	}
	return text
}

// checkAllKindsForbidden returns a problem if the account cannot list any of its kinds.
func (c *Cluster) checkAllKindsForbidden(ctx context.Context) (accountProblem, error) {
	c.mu.Lock()
	cachesNothing := c.watchedKinds != nil && len(c.watchedKinds) == 0
	c.mu.Unlock()
	if cachesNothing { // The watches of namespaces and CRDs are optional.
		return accountProblem{}, nil
	}
	client, err := newInventoryClient(ctx, c.connection)
	if err != nil {
		return accountProblem{}, err
	}
	forbiddenKinds, anyWasSynced := 0, false
	for _, s := range c.allStates() {
		switch err := s.probeList(ctx, client); {
		case err == nil:
			return accountProblem{}, nil
		// Skip a kind that the API server does not serve or that is not configured for caching.
		case errors.Is(err, errKindNeverRequested) && s.snapshot().State == "unknown":
		case !isForbidden(err):
			return accountProblem{}, errAccessUnknown
		default:
			forbiddenKinds++
			anyWasSynced = anyWasSynced || s.hasEverSynced()
		}
	}
	switch {
	case forbiddenKinds == 0:
		return accountProblem{}, nil
	case anyWasSynced:
		return c.allForbiddenProblem(), nil
	case len(c.account.Namespaces) > 0:
		return accountProblem{reasoncode.Forbidden, "API server " + c.connection.server +
			" denies the account's user access to every kind in " +
			c.describeNamespaces() + " (403 Forbidden); check that each namespace exists, and that a RoleBinding " +
			"grants the user access to it"}, nil
	}
	return accountProblem{reasoncode.Forbidden, "API server " + c.connection.server +
		" denies the account's user access to every kind (403 Forbidden); " +
		"grant the user RBAC permissions, for example with the Helm value rbac.level: deploy"}, nil
}

// allForbiddenProblem returns the problem of an account that has lost access to all of its kinds.
func (c *Cluster) allForbiddenProblem() accountProblem {
	denial := "API server " + c.connection.server +
		" now denies access to every cached kind (403 Forbidden), so the cache is no longer updated; "
	if len(c.account.Namespaces) == 0 {
		return accountProblem{reasoncode.Forbidden, denial + "restore the account's RBAC permissions"}
	}
	return accountProblem{reasoncode.NamespaceForbidden, "cannot cache " + c.describeNamespaces() + ": " + denial +
		"the namespace or its RoleBinding may have been deleted"}
}

// describeNamespaces names the first namespaces of an account that is limited to namespaces.
func (c *Cluster) describeNamespaces() string {
	names := c.account.Namespaces
	if len(names) == 1 {
		return "namespace " + names[0]
	}
	return "namespaces " + english.List(names, maxSummarizedFailures)
}

// These constants are keys in infoCollector.problems. credentialsProblemKey is for credentials that the API server
// rejects. configProblemKey is for a new configuration that the agent cannot use.
const (
	credentialsProblemKey = "credentials"
	configProblemKey      = "account"
)

// SetConfigProblem records why the account's new configuration or credentials cannot be used. The account keeps running
// with its previous settings. An empty text clears the problem.
func (c *Cluster) SetConfigProblem(code reasoncode.Code, text string) {
	switch {
	case text == "":
	case code != reasoncode.InvalidConfiguration:
		text = "the account keeps its previous credentials because they cannot be reloaded: " + text
	default:
		text = "the account keeps its previous settings because the new configuration cannot be used: " + text
	}
	c.infoCollector.setProblem(configProblemKey, accountProblem{code, text})
}
