package controllers

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

const scheduledAnnotation = batchv1.CronJobScheduledTimestampAnnotation

var cronJobKind = batchv1.SchemeGroupVersion.WithKind("CronJob")

// planCronJob creates a job in each minute that matches the schedule. Missed minutes are skipped.
func planCronJob(cron *batchv1.CronJob, jobs []*batchv1.Job, now time.Time) (p plan) {
	if cron.DeletionTimestamp != nil {
		return p
	}
	after := cron.DeepCopy()
	after.Status.Active = nil
	finishedJobs := map[batchv1.JobConditionType][]*batchv1.Job{}
	slices.SortFunc(jobs, compareByAge)
	for _, job := range jobs {
		if condition := finishedCondition(job); condition != nil {
			finishedJobs[condition.Type] = append(finishedJobs[condition.Type], job)
			if condition.Type == batchv1.JobComplete {
				after.Status.LastSuccessfulTime = job.Status.CompletionTime
			}
			continue
		}
		after.Status.Active = append(after.Status.Active, corev1.ObjectReference{
			APIVersion: "batch/v1", Kind: "Job", Namespace: job.Namespace, Name: job.Name, UID: job.UID,
		})
	}
	for kind, limit := range map[batchv1.JobConditionType]int32{
		batchv1.JobComplete: ptr.Deref(cron.Spec.SuccessfulJobsHistoryLimit, 3),
		batchv1.JobFailed:   ptr.Deref(cron.Spec.FailedJobsHistoryLimit, 1),
	} {
		for _, job := range finishedJobs[kind][:max(0, len(finishedJobs[kind])-int(limit))] {
			p.add(remove, job)
		}
	}
	zone, err := time.LoadLocation(*cmp.Or(cron.Spec.TimeZone, new("UTC")))
	if err == nil && !(cron.Spec.Suspend != nil && *cron.Spec.Suspend) {
		minute := now.In(zone).Truncate(time.Minute)
		last := cmp.Or(after.Status.LastScheduleTime, &cron.CreationTimestamp)
		if isDue(cron.Spec.Schedule, minute) && last.Time.Before(minute) {
			startScheduledJob(&p, after, jobs, minute)
		}
		p.requeueAfter(minute.Add(time.Minute).Sub(now))
	}
	if !isEqual(after, cron) {
		p.add(updateStatus, after)
	}
	return p
}

// startScheduledJob creates the job for minute, unless the concurrency policy forbids it because a job is still active.
func startScheduledJob(p *plan, cron *batchv1.CronJob, jobs []*batchv1.Job, minute time.Time) {
	if len(cron.Status.Active) > 0 && cron.Spec.ConcurrencyPolicy == batchv1.ForbidConcurrent {
		return
	}
	if cron.Spec.ConcurrencyPolicy == batchv1.ReplaceConcurrent {
		for _, job := range jobs {
			if finishedCondition(job) == nil {
				p.add(remove, job)
			}
		}
	}
	template := cron.Spec.JobTemplate.DeepCopy()
	p.add(create, &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: cron.Namespace, Name: fmt.Sprintf("%s-%d", cron.Name, minute.Unix()/60), Labels: template.Labels,
			Annotations:     withEntry(template.Annotations, scheduledAnnotation, minute.Format(time.RFC3339)),
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(cron, cronJobKind)},
		},
		Spec: template.Spec,
	})
	cron.Status.LastScheduleTime = &metav1.Time{Time: minute}
}

// isDue reports whether schedule matches minute. The schedule has the five cron fields or is a macro such as @hourly.
// Names of days and months are not supported.
func isDue(schedule string, minute time.Time) bool {
	if macros := map[string]string{
		"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *",
		"@weekly": "0 0 * * 0", "@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *",
	}; macros[schedule] != "" {
		schedule = macros[schedule]
	}
	fields := strings.Fields(schedule)
	if len(fields) != 5 {
		return false
	}
	day := cronFieldMatches(fields[2], minute.Day(), 1)
	weekday := cronFieldMatches(fields[4], int(minute.Weekday()), 0) || minute.Weekday() == time.Sunday &&
		cronFieldMatches(fields[4], 7, 0)
	days := day && weekday
	if !strings.HasPrefix(fields[2], "*") && !strings.HasPrefix(fields[4], "*") {
		days = day || weekday // cron's rule if both day fields are restricted
	}
	return days && cronFieldMatches(fields[3], int(minute.Month()), 1) &&
		cronFieldMatches(fields[0], minute.Minute(), 0) && cronFieldMatches(fields[1], minute.Hour(), 0)
}

// cronFieldMatches reports whether a cron field matches value. The field is a list of numbers, ranges and *, each with
// an optional step. minValue is the lowest value of the field.
func cronFieldMatches(field string, value, minValue int) bool {
	return slices.ContainsFunc(strings.Split(field, ","), func(part string) bool {
		span, step, stepped := strings.Cut(part, "/")
		every, err := strconv.Atoi(cmp.Or(step, "1"))
		if err != nil || every < 1 {
			return false
		}
		if span == "*" || span == "?" {
			return (value-minValue)%every == 0
		}
		from, to, ranged := strings.Cut(span, "-")
		first, err := strconv.Atoi(from)
		if err != nil {
			return false
		}
		last := first
		if ranged {
			last, err = strconv.Atoi(to)
		} else if stepped {
			last = 59
		}
		return err == nil && first <= value && value <= last && (value-first)%every == 0
	})
}
