package accounts

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file decides whether an outcome shows a fault of the cluster, as opposed to a fault of the manifest.

// blocker is a condition of a cluster that rejects valid changes while reads keep working.
type blocker struct {
	// pattern matches the API server's message, because its status is the same for an invalid manifest or a policy.
	// Only the match is stored, since the rest can quote a Secret.
	pattern *regexp.Regexp
	code    reasoncode.Code
	fix     string
	// isAboutAgent is true if the condition concerns the agent's own requests, and not those of a controller.
	isAboutAgent bool
}

var blockers = []blocker{
	{pattern: regexp.MustCompile(`failed calling webhook "[a-z0-9.-]{1,253}"`),
		code: reasoncode.APIUnavailable, fix: "restore or delete that admission webhook"},
	{pattern: regexp.MustCompile(`etcdserver: mvcc: database space exceeded`),
		code: reasoncode.ServerError, fix: "free space in the cluster's etcd and disarm its NOSPACE alarm"},
	{pattern: regexp.MustCompile(`exceeded quota: [a-z0-9.-]{1,253}`),
		code: reasoncode.CreationDenied, fix: "raise that ResourceQuota, or free some of its resources"},
	{pattern: regexp.MustCompile(`cannot (?:create|patch|update|delete) resource "[a-z0-9./-]{1,100}"`),
		code: reasoncode.Forbidden, isAboutAgent: true,
		fix: "grant the agent the missing RBAC permission (Helm values rbac.level and rbac.extraRules)"},
	{pattern: regexp.MustCompile(`namespaces "(?P<namespace>[a-z0-9-]{1,63})" not found`),
		code: reasoncode.Missing, isAboutAgent: true, fix: "create the namespace"},
}

// findBlockedChanges returns the blockers that an outcome reveals, without their time.
func findBlockedChanges(isMutation bool, outcome *linkv1.Outcome) (changes []*linkv1.BlockedChange) {
	for _, failure := range outcome.GetFailures() {
		if change := explainFailure(isMutation, failure); change != nil {
			changes = append(changes, change)
		}
	}
	for _, cause := range outcome.GetCauses() {
		if change := explainCause(cause); change != nil {
			changes = append(changes, change)
		}
	}
	return changes
}

func explainFailure(isMutation bool, failure *linkv1.Failure) *linkv1.BlockedChange {
	for _, b := range blockers {
		change := b.match(failure.GetMessage())
		if change == nil {
			continue
		}
		if !isMutation && b.code == reasoncode.Forbidden {
			return nil // The account may be read-only on purpose, and then no mutation would clear the record.
		}
		return change
	}

	message := describeServerFault(failure)
	if !isMutation || message == "" {
		return nil
	}
	return &linkv1.BlockedChange{ReasonCode: string(reasoncode.RequestFailed), Message: message,
		Fix: suggestServerFaultFix(failure)}
}

// suggestServerFaultFix names the likeliest cause first. The record is dropped if reads fail too, and admission
// webhooks delay only changes. The API server does not name the webhook if the request's own deadline ends first.
func suggestServerFaultFix(failure *linkv1.Failure) string {
	if failure.GetCode() == http.StatusGatewayTimeout {
		return "look for a slow admission webhook with " +
			`"kubectl get mutatingwebhookconfigurations,validatingwebhookconfigurations". ` +
			"If there is none, check the API server's etcd and the timeout of any proxy"
	}
	return "check the API server, its etcd and webhooks, and any proxy between the agent and the API server"
}

// describeServerFault returns "" unless no manifest can cause the failure. Status 500 does not qualify, because the API
// server also uses it for some malformed patches.
func describeServerFault(failure *linkv1.Failure) string {
	if failure.GetCause() == linkv1.Failure_CAUSE_UNREACHABLE {
		return "the connection failed during the request"
	}
	statuses := []int{http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusBadGateway,
		http.StatusServiceUnavailable, http.StatusGatewayTimeout}
	if status := int(failure.GetCode()); slices.Contains(statuses, status) {
		return fmt.Sprintf("status %d (%s)", status, http.StatusText(status))
	}
	return ""
}

// explainCause returns the blocker of a workload that was accepted, but whose controller cannot create its pods.
func explainCause(cause *linkv1.Cause) *linkv1.BlockedChange {
	if cause.GetType() != linkv1.Cause_TYPE_CREATION_DENIED || cause.GetTransient() {
		return nil
	}
	for _, b := range blockers {
		if change := b.match(cause.GetMessage()); change != nil && !b.isAboutAgent {
			return change
		}
	}
	return nil
}

// showsCreatedPods reports whether the agent has read all pods of a workload, and found no denied creation.
func showsCreatedPods(outcome *linkv1.Outcome) bool {
	hasReadPods := outcome != nil && outcome.RestartCount != nil
	return hasReadPods && !slices.ContainsFunc(outcome.GetCauses(), func(cause *linkv1.Cause) bool {
		return cause.GetType() == linkv1.Cause_TYPE_CREATION_DENIED
	})
}

// match returns nil if the message does not name the blocker.
func (b blocker) match(message string) *linkv1.BlockedChange {
	match := b.pattern.FindStringSubmatch(message)
	if match == nil {
		return nil
	}
	change := &linkv1.BlockedChange{ReasonCode: string(b.code), Message: strings.Clone(match[0]), Fix: b.fix}
	if i := b.pattern.SubexpIndex("namespace"); i >= 0 {
		change.Namespace = strings.Clone(match[i])
	}
	return change
}
