package execute

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"

	"github.com/fairlead/fairlead/internal/redact"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// These limits keep the results of a whole handover check within one frame.
const (
	maxDryRunMessageLength = 1000
	maxDroppedFields       = 20
	maxFieldPathBytes      = 256
)

// droppedFieldPattern matches the API server's warning about a field that it does not store.
var droppedFieldPattern = regexp.MustCompile(`^unknown field "(.+)"$`)

// classify converts the error of a redeploy to its result.
func (d *redeploy) classify(ctx context.Context, failure error) *linkv1.DryRunResult {
	if failure == nil {
		return &linkv1.DryRunResult{State: linkv1.DryRunResult_STATE_PASSED}
	}
	if ctx.Err() != nil {
		return unknownResult(cancelReason(ctx))
	}

	message := sanitizeDryRunMessage(d.describe(failure))
	if d.live == nil && apierrors.IsNotFound(failure) {
		return &linkv1.DryRunResult{State: linkv1.DryRunResult_STATE_NOT_FOUND, Message: message}
	}
	if apierrors.IsForbidden(failure) || apierrors.IsNotFound(failure) {
		missing, err := d.findMissingAccess(ctx, failure)
		if err != nil {
			return unknownResult(err.Error())
		}
		if len(missing) > 0 {
			return &linkv1.DryRunResult{State: linkv1.DryRunResult_STATE_DENIED, Message: message, Denied: missing}
		}
	}
	if d.operation != nil && isRejection(failure) {
		return &linkv1.DryRunResult{State: linkv1.DryRunResult_STATE_REJECTED, Message: message}
	}
	return unknownResult(message)
}

func unknownResult(message string) *linkv1.DryRunResult {
	return &linkv1.DryRunResult{State: linkv1.DryRunResult_STATE_UNKNOWN, Message: sanitizeDryRunMessage(message)}
}

// describe returns the message of an error without the objects that it quotes. For a Secret, it returns only the
// status reason, because an admission policy can quote a value in any form.
func (d *redeploy) describe(err error) string {
	failure := toFailure(err, d.executor.cluster.Server())
	if d.operation == nil {
		return failure.GetMessage() // No manifest was sent.
	}
	if redact.HoldsSecret(d.live.Object) {
		return redact.FailureMessage(failure)
	}

	// kubectl prints the whole patch before the name of its source and the cause.
	const sourceSuffix = `"` + stdinSource + `": `
	message := failure.GetMessage()
	if i := strings.LastIndex(message, sourceSuffix); i >= 0 {
		message = message[i+len(sourceSuffix):]
	}
	return redact.Text(d.operation, message)
}

func sanitizeDryRunMessage(message string) string {
	return truncate.Message(strings.ToValidUTF8(message, "\uFFFD"), maxDryRunMessageLength)
}

// firstError unwraps the list of errors that kubectl returns even for a single manifest.
func firstError(err error) error {
	if list, ok := errors.AsType[utilerrors.Aggregate](err); ok {
		return firstError(list.Errors()[0])
	}
	return err
}

// statusOf returns the API server's status in err, or the zero value.
func statusOf(err error) metav1.Status {
	if statusErr, ok := errors.AsType[*apierrors.StatusError](err); ok {
		return statusErr.Status()
	}
	return metav1.Status{}
}

// isRejection reports whether err is a verdict of validation or admission.
func isRejection(err error) bool {
	switch statusOf(err).Code {
	case http.StatusBadRequest, http.StatusForbidden, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return true
	default:
		return false
	}
}

// hasInvalidFields reports whether the validation of a kind rejected the values of specific fields. An admission
// policy names no field, and strict decoding names the patch.
func hasInvalidFields(err error) bool {
	details := statusOf(err).Details
	if !apierrors.IsInvalid(err) || details == nil {
		return false
	}
	return slices.ContainsFunc(details.Causes, func(cause metav1.StatusCause) bool {
		return cause.Field != "" && cause.Field != "patch"
	})
}

// droppedFields returns the paths of the fields that the API server's warnings report as unknown.
func droppedFields(warnings []string) []string {
	var paths []string
	for _, warning := range warnings {
		if match := droppedFieldPattern.FindStringSubmatch(warning); match != nil {
			paths = append(paths, truncate.Bytes(strings.ToValidUTF8(match[1], "\uFFFD"), maxFieldPathBytes))
		}
	}
	return paths[:min(len(paths), maxDroppedFields)]
}
