package execute

import (
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
)

// toFailures converts err to the failures of an outcome. The bridge formats the failures as kubectl does: a single
// error in full, and multiple errors on one line each.
func toFailures(err error, server string) []*linkv1.Failure {
	all := []error{err}
	if agg, ok := errors.AsType[utilerrors.Aggregate](err); ok {
		all = agg.Errors()
	}
	out := make([]*linkv1.Failure, 0, len(all))
	for _, e := range all {
		f := toFailure(e, server)
		if len(all) == 1 && f.Cause == linkv1.Failure_CAUSE_SERVER && f.Reason == string(metav1.StatusReasonInvalid) {
			f.Message = formatValidationError(e)
		}
		out = append(out, f)
	}
	return out
}

// aggregateErrors joins errors as kubectl does. It flattens nested aggregates and returns a single error unchanged.
func aggregateErrors(errs []error) error {
	var all []error
	for _, err := range errs {
		var agg utilerrors.Aggregate
		switch {
		case err == nil:
		case errors.As(err, &agg):
			all = append(all, agg.Errors()...)
		default:
			all = append(all, err)
		}
	}
	if len(all) == 1 {
		return all[0]
	}
	return utilerrors.NewAggregate(all)
}

func toFailure(err error, server string) *linkv1.Failure {
	if unknown, ok := errors.AsType[*cluster.UnknownKindError](err); ok {
		return &linkv1.Failure{Cause: linkv1.Failure_CAUSE_UNKNOWN_KIND, Message: unknown.KindName,
			DiscoveryFailed: unknown.DiscoveryFailed}
	}
	// kubectl checks only the outermost error, so a wrapped API error counts as a client error.
	if status, ok := err.(apierrors.APIStatus); ok {
		s := status.Status()
		return &linkv1.Failure{
			Cause:   linkv1.Failure_CAUSE_SERVER,
			Reason:  string(s.Reason),
			Message: err.Error(),
			Code:    uint32(max(s.Code, 0)),
		}
	}
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
		return &linkv1.Failure{Cause: linkv1.Failure_CAUSE_UNREACHABLE, Message: formatConnectionError(urlErr, server)}
	}
	return &linkv1.Failure{Cause: linkv1.Failure_CAUSE_CLIENT, Message: err.Error(),
		ReasonCode: string(reasoncode.FromError(err))}
}

// formatConnectionError describes a connection error. For a refused connection, it uses the kubeconfig's host instead
// of the resolved address.
func formatConnectionError(err *url.Error, server string) string {
	text := err.Err.Error()
	if strings.Contains(text, "connection refused") {
		host := server
		if u, parseErr := url.Parse(server); parseErr == nil && u.Host != "" {
			host = u.Host
		}
		return fmt.Sprintf("dial tcp %s: connect: connection refused", host)
	}
	return text
}

// formatValidationError formats a validation error as kubectl does: the resource, followed by each cause.
func formatValidationError(err error) string {
	status, ok := err.(apierrors.APIStatus)
	if !ok {
		return err.Error()
	}
	s := status.Status()
	text := "The request is invalid"
	switch d := s.Details; {
	case d == nil:
		if s.Message != "" {
			text += ": " + s.Message
		}
		return text
	case d.Kind != "" || d.Name != "":
		text = fmt.Sprintf("The %s %q is invalid", d.Kind, d.Name)
	case s.Message != "" && len(d.Causes) == 0:
		text += ": " + s.Message
	}
	var causes []string
	seen := map[string]bool{}
	for _, c := range s.Details.Causes {
		cause := fmt.Sprintf("%s: %s", c.Field, c.Message)
		if !seen[cause] {
			seen[cause] = true
			causes = append(causes, cause)
		}
	}
	switch len(causes) {
	case 0:
		return text
	case 1:
		text += ": " + causes[0]
	default:
		text += ": \n* " + strings.Join(causes, "\n* ")
	}
	if strings.HasSuffix(text, "\n") {
		text += "\n" // kubectl adds a newline even if the cause ends with one.
	}
	return text
}
