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
type askingKey struct{}

// doubtful tells whether an answer is a reason to ask.
func doubtful(r *http.Request, answer *http.Response) bool {
	return (answer.StatusCode == http.StatusUnauthorized || answer.StatusCode == http.StatusForbidden) &&
		r.Context().Value(askingKey{}) == nil
}

// doubt has the API server asked soon.
func (r *routes) doubt() {
	wake.Up(r.doubted)
}

// keepAsking asks whenever there is a doubt, and while the credentials are refused until they are taken again.
func (c *Cluster) keepAsking(ctx context.Context) {
	again := backoff.Backoff{Base: c.timing.reask, Maximum: c.timing.maximumReask}
	refused := ""
	for {
		var later <-chan time.Time
		if refused != "" {
			later = time.After(again.Next())
		}
		select {
		case <-ctx.Done():
			return
		case <-c.connection.routes.doubted:
		case <-later:
		}
		asked := c.connection.routes.present.Load()
		now, err := c.refusal(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil: // it cannot be asked, which reach tells
		case !c.judge(asked, now): // the credentials are others by now
		case now == "":
			again.Reset()
			if refused != "" {
				c.log.Info("API server accepts the account's credentials again", "server", c.connection.server)
			}
			refused = ""
		default:
			if refused != now {
				c.log.Error("API server rejected the account's credentials", "error", now)
			}
			refused = now
		}
		select {
		case <-ctx.Done():
			return
		case <-asked.replaced:
		case <-time.After(c.timing.reask): // many requests may be refused at a time
		}
	}
}

// judge notes how the API server refuses a route's credentials; "": it takes them. It returns false, and notes nothing,
// if the route was replaced: an answer about former credentials says nothing about the present ones.
func (c *Cluster) judge(asked *route, refusal string) bool {
	c.judging.Lock()
	defer c.judging.Unlock()
	if asked != c.connection.routes.present.Load() {
		return false
	}
	c.facts.problem(fromCredentials, refusal)
	return true
}

var errUnknown = errors.New("access has not been checked for every kind yet")

// refusal says how the API server refuses the present credentials, "" if it takes them. err: it is not known.
func (c *Cluster) refusal(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, askingKey{}, true), recogniseTime)
	defer cancel()
	client, err := discovery.NewDiscoveryClientForConfig(c.connection.forInventory(ctx))
	if err != nil {
		return "", err
	}
	// Unlike /version it is for authenticated users alone.
	switch err := client.RESTClient().Get().AbsPath("/api").Do(ctx).Error(); {
	case apierrors.IsUnauthorized(err):
		return c.connection.routes.present.Load().unauthorized(time.Now()), nil
	case err != nil && !forbidden(err):
		return "", err
	}
	return c.forbidsAll(ctx)
}

// unauthorized says that the API server does not know who asks, and what to do.
func (r *route) unauthorized(now time.Time) string {
	text := fmt.Sprintf("API server %s rejected the account's credentials (401 Unauthorized)", r.server)
	if over := r.access.Expired(now); over != "" {
		text += ": " + over
	}
	if r.access.Remedy != "" {
		text += "; " + r.access.Remedy
	}
	return text
}

// forbidsAll tells that none of the account's kinds may be listed.
func (c *Cluster) forbidsAll(ctx context.Context) (string, error) {
	client, err := requests(ctx, c.connection)
	if err != nil {
		return "", err
	}
	asked, shown := 0, false
	for _, s := range c.allStates() {
		switch err := s.ask(ctx, client); {
		case err == nil:
			return "", nil
		// the API server does not have it, or it is not wanted
		case errors.Is(err, errUnasked) && s.get().State == "unknown":
		case !forbidden(err):
			return "", errUnknown
		default:
			asked++
			shown = shown || s.wasShown()
		}
	}
	switch {
	case asked == 0:
		return "", nil
	case shown:
		return everythingForbidden(c.connection.server), nil
	}
	return "API server " + c.connection.server +
		" denies the account's user access to every kind (403 Forbidden); " +
		"grant the user RBAC permissions, for example with the Helm value rbac.level: deploy", nil
}

func everythingForbidden(server string) string {
	return "API server " + server + " now denies access to every cached kind (403 Forbidden), so the cache is no longer updated; " +
		"restore the account's RBAC permissions"
}

// fromCredentials is where a problem comes from that the API server has with the credentials, fromAccount one that
// the agent has with what is to replace them.
const (
	fromCredentials = "credentials"
	fromAccount     = "account"
)

// Trouble tells what is wrong with the account itself although it is served: its new configuration or credentials
// cannot be used. "": nothing is.
func (c *Cluster) Trouble(text string) {
	if text != "" {
		text = "the account keeps its previous settings because the new configuration cannot be used: " + text
	}
	c.facts.problem(fromAccount, text)
}
