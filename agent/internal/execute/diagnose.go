package execute

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/agent/internal/cluster/kubejson"
	"github.com/fairlead/fairlead/agent/internal/diagnosis"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// defaultDiagnoseTimeout limits all reads of one diagnosis together.
	defaultDiagnoseTimeout = 2 * time.Second
	// confirmationTimeoutFactor extends that limit for a ready workload, which is not healthy until its pods are read.
	confirmationTimeoutFactor = 5
	// maxDiagnosePages limits the pages of each list.
	maxDiagnosePages = 4
	// maxEventSubjects limits the pods, and separately the claims, whose events are read with one list each.
	maxEventSubjects = 3
	// maxCausesWithLogLines limits the causes that have log lines.
	maxCausesWithLogLines = 3
	// maxLogTailBytes limits how much of a container's log is read.
	maxLogTailBytes = 256 << 10
	// timestampResolution is the precision of Kubernetes timestamps, which are rounded down. Subtracting it from an age
	// ensures that a stage never fails before its limit.
	timestampResolution = time.Second
)

var errListTooLong = errors.New("the list has too many items")

// diagnose sets the causes and the restart count of object. It makes no request for an object that is not a workload.
// It reads only in the object's namespace, and as the same user as the operation.
func (r *execution) diagnose(object map[string]any, namespace string, logLines uint32) {
	snapshot := diagnosis.NewSnapshot(object)
	if snapshot == nil {
		return
	}
	snapshot.WaitsForEveryPod = time.Since(r.stage.waitingSince) < everyPodPeriod
	snapshot.ChangeAge = r.stage.changeAge()
	timeout := r.diagnoseTimeout
	if snapshot.NeedsConfirmation() {
		timeout *= confirmationTimeoutFactor
	}
	if deadline, ok := r.ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2) // Leave time to deliver the outcome.
	}
	ctx, cancel := context.WithTimeout(r.ctx, timeout)
	defer cancel()
	reader, err := r.newDiagnosisReader(ctx, namespace)
	if err == nil {
		err = reader.fillSnapshot(snapshot)
		r.causes, r.restartCount = reader.readCauses(snapshot, logLines), snapshot.RestartCount()
		if err := errors.Join(reader.errs...); err != nil {
			r.log.Debug("the diagnosis of a workload is incomplete", "namespace", namespace, "error", err.Error())
		}
	}
	if cause := snapshot.NoProgressCause(); cause != nil && !r.stage.hasOnlyRead {
		r.causes = append(r.causes, cause)
	}
	switch {
	case !snapshot.NeedsConfirmation():
	case r.stage.isPatch && object["kind"] == "ReplicaSet":
		// A blue/green deploy disables the old ReplicaSet with a patch, and then waits until it is stable. The pods of
		// a broken release must not fail the stage that replaces them.
		r.causes = nil
	case err == nil, errors.Is(err, errListTooLong), apierrors.IsForbidden(err):
		// A retry cannot resolve these errors. The missing restart count shows that not all pods were read.
	default:
		r.causes = append(r.causes, unconfirmedCause(err))
	}
}

// unconfirmedCause returns the cause for a ready workload whose pods could not be read. It omits the error's text,
// which can contain addresses.
func unconfirmedCause(err error) *linkv1.Cause {
	reason := cmp.Or(string(apierrors.ReasonForError(err)), "request failed")
	if errors.Is(err, context.DeadlineExceeded) {
		reason = "timeout"
	}
	return &linkv1.Cause{Type: linkv1.Cause_TYPE_UNCONFIRMED, Transient: true,
		Message: fmt.Sprintf("cannot read the pods to confirm that they stay up (%.64s)", reason)}
}

// readCauses returns the causes of a filled snapshot, with up to logLines log lines each.
func (d *diagnosisReader) readCauses(snapshot *diagnosis.Snapshot, logLines uint32) (causes []*linkv1.Cause) {
	lineCount, withLines := int(min(logLines, diagnosis.MaxLogLines)), 0
	for _, cause := range snapshot.Causes(d.serverTime) {
		if lineCount > 0 && withLines < maxCausesWithLogLines {
			cause.SetLogLines(d.logTail(cause, lineCount), lineCount)
			if cause.HasLog || len(cause.LogLines) > 0 {
				withLines++
			}
		}
		causes = append(causes, cause.Cause)
	}
	return causes
}

// diagnosisReader reads the objects for one diagnosis. It is not safe for concurrent use.
type diagnosisReader struct {
	ctx       context.Context
	client    rest.Interface
	namespace string
	// serverTime is the Date header of the first response, minus timestampResolution. The agent's own clock is used
	// only if a proxy removes the header, because a skew would change the ages of causes.
	serverTime time.Time
	errs       []error
}

func (r *execution) newDiagnosisReader(ctx context.Context, namespace string) (*diagnosisReader, error) {
	config, err := r.ToRESTConfig()
	if err != nil {
		return nil, err
	}
	reader := &diagnosisReader{ctx: ctx, namespace: namespace}
	config.WarningHandler = rest.NoWarnings{} // The caller did not request these reads.
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return dateRecorder{next, &reader.serverTime} })
	client, err := corev1client.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	reader.client = client.RESTClient()
	return reader, nil
}

// dateRecorder stores the time of the first response.
type dateRecorder struct {
	next http.RoundTripper
	date *time.Time
}

// RoundTrip implements http.RoundTripper.
func (d dateRecorder) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := d.next.RoundTrip(request)
	if err == nil && d.date.IsZero() {
		date, err := http.ParseTime(response.Header.Get("Date"))
		if err != nil {
			date = time.Now()
		}
		*d.date = date.Add(-timestampResolution)
	}
	return response, err
}

// fillSnapshot adds the objects that snapshot needs. It returns an error if some pods or the API server's time are
// unknown. Any other failed read only loses detail.
func (d *diagnosisReader) fillSnapshot(snapshot *diagnosis.Snapshot) (err error) {
	const core, apps = "/api/v1", "/apis/apps/v1"
	// In a partial list, an old revision could appear to be the newest one.
	if !listSelected(d, apps, "controllerrevisions", snapshot.RevisionSelector(), snapshot.AddRevision) {
		snapshot.ClearRevision()
	}
	hasSets := listSelected(d, apps, "replicasets", snapshot.ReplicaSetSelector(), snapshot.AddReplicaSet)
	addPod := func(pod *corev1.Pod) { snapshot.AddPod(pod, d.serverTime) }
	if !listSelected(d, core, "pods", snapshot.PodSelector(), addPod) || !hasSets {
		snapshot.MarkPodsIncomplete()
		err = d.errs[len(d.errs)-1]
	}
	if snapshot.NeedsClaims() {
		listItems(d, core, "persistentvolumeclaims", metav1.ListOptions{}, snapshot.AddClaim)
	}
	workload, pods, claims := snapshot.EventSubjects()
	for _, uid := range slices.Concat(workload, pods[:min(len(pods), maxEventSubjects)],
		claims[:min(len(claims), maxEventSubjects)]) {
		d.readEvents(snapshot, "involvedObject.uid="+string(uid), uid)
	}
	if len(pods) > maxEventSubjects {
		// This list is last, because it can be too long or too slow in a busy namespace.
		d.readEvents(snapshot, "involvedObject.kind=Pod", pods[maxEventSubjects:]...)
	}
	if err == nil && d.serverTime.IsZero() && len(d.errs) > 0 {
		return d.errs[0]
	}
	return err
}

// readEvents sets the events of subjects, but only if it can read all events that match fieldSelector.
func (d *diagnosisReader) readEvents(snapshot *diagnosis.Snapshot, fieldSelector string, subjects ...types.UID) {
	events := make(map[types.UID][]*corev1.Event, len(subjects))
	for _, uid := range subjects {
		events[uid] = nil
	}
	complete := listItems(d, "/api/v1", "events", metav1.ListOptions{FieldSelector: fieldSelector},
		func(e *corev1.Event) {
			if list, needed := events[e.InvolvedObject.UID]; needed {
				events[e.InvolvedObject.UID] = append(list, e)
			}
		})
	if complete {
		for uid, list := range events {
			snapshot.SetEvents(uid, list)
		}
	}
}

// listSelected is like listItems with a label selector. A nil selector selects nothing and needs no request.
func listSelected[T any](d *diagnosisReader, apiPath, resource string, selector *metav1.LabelSelector,
	add func(*T)) (complete bool) {
	if selector == nil {
		return true
	}
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	if err != nil {
		return d.checkSucceeded(err)
	}
	return listItems(d, apiPath, resource, metav1.ListOptions{LabelSelector: parsed.String()}, add)
}

// listItems passes the items of up to maxDiagnosePages pages to add, and reports whether those were all items.
func listItems[T any](d *diagnosisReader, apiPath, resource string, options metav1.ListOptions,
	add func(*T)) (complete bool) {
	options.Limit = listPageSize
	count := 0
	onItem := func(raw []byte) error {
		if count++; count > maxDiagnosePages*listPageSize { // A server may ignore the page size.
			return errListTooLong
		}
		item := new(T)
		if err := json.Unmarshal(raw, item); err != nil {
			return err
		}
		if object, ok := any(item).(metav1.Object); ok {
			entries := object.GetManagedFields()
			for i := range entries {
				entries[i].FieldsV1 = nil // Only the times are needed.
			}
		}
		add(item)
		return nil
	}
	for range maxDiagnosePages {
		body, err := d.client.Get().AbsPath(apiPath).Namespace(d.namespace).Resource(resource).
			VersionedParams(&options, metav1.ParameterCodec).SetHeader("Accept", "application/json").
			MaxRetries(0).Stream(d.ctx)
		if err != nil {
			return d.checkSucceeded(err)
		}
		page, err := kubejson.ReadList(body, onItem)
		_ = body.Close()
		if err != nil || page.ContinueToken == "" {
			return d.checkSucceeded(err)
		}
		options.Continue = page.ContinueToken
	}
	return d.checkSucceeded(errListTooLong)
}

// logTail returns the last lines of the container whose exit is the cause, or "" if there is no such log. If the
// log cannot be read, logTail returns one line that says why.
func (d *diagnosisReader) logTail(cause diagnosis.Cause, lines int) string {
	if !cause.HasLog {
		return ""
	}
	body, err := d.client.Get().Namespace(d.namespace).Resource("pods").Name(cause.Pod).SubResource("log").
		Param("container", cause.Container).Param("previous", strconv.FormatBool(cause.UsePreviousLog)).
		Param("tailLines", strconv.Itoa(lines)).Param("limitBytes", strconv.Itoa(maxLogTailBytes)).
		MaxRetries(0).Stream(d.ctx)
	var log []byte
	if err == nil {
		defer func() { _ = body.Close() }()
		log, err = io.ReadAll(io.LimitReader(body, maxLogTailBytes))
	}
	if !d.checkSucceeded(err) && len(log) == 0 {
		return "log lines are unavailable: " + strings.Join(strings.Fields(err.Error()), " ")
	}
	return string(log)
}

// checkSucceeded records err for the debug log, and reports whether it is nil.
func (d *diagnosisReader) checkSucceeded(err error) bool {
	if err != nil {
		d.errs = append(d.errs, err)
	}
	return err == nil
}
