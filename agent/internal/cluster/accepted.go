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
	"github.com/fairlead/fairlead/internal/wake"
)

// This file is about whether the API server takes the account's credentials. Watches that are open go on when it does
// not any more, so that it is asked: after credentials have changed, and whenever an answer is a reason to doubt.

// askingKey marks requests that ask, whose answers are no reason to ask again.
type authCheckKey struct{}

// doubtful tells whether an answer is a reason to ask.
func needsAuthCheck(r *http.Request, response *http.Response) bool {
	return (response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden) &&
		r.Context().Value(authCheckKey{}) == nil
}

// doubt has the API server asked soon.
func (r *routeSet) requestAuthCheck() {
	wake.Up(r.authCheckRequests)
}

// keepAsking asks whenever there is a doubt, and while the credentials are refused until they are taken again.
func (c *Cluster) runAuthChecks(ctx context.Context) {
	retry := backoff.Backoff{Base: c.timing.authCheckDelay, Maximum: c.timing.maxAuthCheckDelay}
	lastProblem := ""
	for {
		var retryTimer <-chan time.Time
		if lastProblem != "" {
			retryTimer = time.After(retry.Next())
		}
		select {
		case <-ctx.Done():
			return
		case <-c.connection.routes.authCheckRequests:
		case <-retryTimer:
		}
		checkedRoute := c.connection.routes.current.Load()
		problem, err := c.checkCredentials(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil: // it cannot be asked, which reach tells
		case !c.setCredentialsProblem(checkedRoute, problem): // the credentials are others by now
		case problem == "":
			retry.Reset()
			if lastProblem != "" {
				c.log.Info("API server accepts the account's credentials again", "server", c.connection.server)
			}
			lastProblem = ""
		default:
			if lastProblem != problem {
				c.log.Error("API server rejected the account's credentials", "error", problem)
			}
			lastProblem = problem
		}
		select {
		case <-ctx.Done():
			return
		case <-checkedRoute.replaced:
		case <-time.After(c.timing.authCheckDelay): // many requests may be refused at a time
		}
	}
}

// judge notes how the API server refuses a route's credentials; "": it takes them. It returns false, and notes nothing,
// if the route was replaced: an answer about former credentials says nothing about the present ones.
func (c *Cluster) setCredentialsProblem(checkedRoute *route, problem string) bool {
	c.credentialsMu.Lock()
	defer c.credentialsMu.Unlock()
	if checkedRoute != c.connection.routes.current.Load() {
		return false
	}
	c.facts.setProblem(credentialsProblemKey, problem)
	return true
}

var errAccessUnknown = errors.New("access has not been checked for every kind yet")

// refusal says how the API server refuses the present credentials, "" if it takes them. err: it is not known.
func (c *Cluster) checkCredentials(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, authCheckKey{}, true), checkTimeout)
	defer cancel()
	client, err := discovery.NewDiscoveryClientForConfig(c.connection.inventoryConfig(ctx))
	if err != nil {
		return "", err
	}
	// Unlike /version it is for authenticated users alone.
	switch err := client.RESTClient().Get().AbsPath("/api").Do(ctx).Error(); {
	case apierrors.IsUnauthorized(err):
		return c.connection.routes.current.Load().unauthorizedMessage(time.Now()), nil
	case err != nil && !isForbidden(err):
		return "", err
	}
	return c.checkAllKindsForbidden(ctx)
}

// unauthorized says that the API server does not know who asks, and what to do.
func (r *route) unauthorizedMessage(now time.Time) string {
	text := fmt.Sprintf("API server %s rejected the account's credentials (401 Unauthorized)", r.server)
	if expiry := r.access.Expired(now); expiry != "" {
		text += ": " + expiry
	}
	if r.access.Remedy != "" {
		text += "; " + r.access.Remedy
	}
	return text
}

// forbidsAll tells that none of the account's kinds may be listed.
func (c *Cluster) checkAllKindsForbidden(ctx context.Context) (string, error) {
	client, err := newInventoryClient(ctx, c.connection)
	if err != nil {
		return "", err
	}
	forbiddenKinds, anyWasLive := 0, false
	for _, s := range c.allStates() {
		switch err := s.probeList(ctx, client); {
		case err == nil:
			return "", nil
		// the API server does not have it, or it is not wanted
		case errors.Is(err, errNeverRequested) && s.snapshot().State == "unknown":
		case !isForbidden(err):
			return "", errAccessUnknown
		default:
			forbiddenKinds++
			anyWasLive = anyWasLive || s.wasLive()
		}
	}
	switch {
	case forbiddenKinds == 0:
		return "", nil
	case anyWasLive:
		return allForbiddenMessage(c.connection.server), nil
	}
	return "API server " + c.connection.server +
		" denies the account's user access to every kind (403 Forbidden); " +
		"grant the user RBAC permissions, for example with the Helm value rbac.level: deploy", nil
}

func allForbiddenMessage(server string) string {
	return "API server " + server + " now denies access to every cached kind (403 Forbidden), so the cache is no longer updated; " +
		"restore the account's RBAC permissions"
}

// fromCredentials is where a problem comes from that the API server has with the credentials, fromAccount one that
// the agent has with what is to replace them.
const (
	credentialsProblemKey = "credentials"
	configProblemKey      = "account"
)

// Trouble tells what is wrong with the account itself although it is served: its new configuration or credentials
// cannot be used. "": nothing is.
func (c *Cluster) SetConfigProblem(text string) {
	if text != "" {
		text = "the account keeps its previous settings because the new configuration cannot be used: " + text
	}
	c.facts.setProblem(configProblemKey, text)
}
