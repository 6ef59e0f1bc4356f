package problems

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func applicationSpelledTwice(c *testCase) fault {
	services := c.agents[0].kube.CoreV1().Services("default")
	create := func(name, application string) {
		_, err := services.Create(c.t.Context(), &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: name + c.id,
				Annotations: map[string]string{"moniker.spinnaker.io/application": application}},
			Spec: corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone},
		}, metav1.CreateOptions{})
		must.NoError(c.t, err)
	}
	create("first", "till")
	return fault{inject: func() { create("second", "Till") }, repair: func() {
		must.NoError(c.t, services.Delete(c.t.Context(), "second"+c.id, metav1.DeleteOptions{}))
	}}
}

func cacheTableEmptied(c *testCase) fault {
	c.expectDeploy(mainAccount)
	db := c.connect()
	return fault{repair: func() {}, inject: func() {
		db.script("TRUNCATE cats_v1_service")()
		await(c.t, 30*time.Second, func(ctx context.Context) error {
			return db.db.QueryRowContext(ctx, "SELECT 1 FROM cats_v1_service WHERE id LIKE ?",
				"%:web-"+c.id).Scan(new(int))
		})
	}}
}

func cacheRowEdited(c *testCase) fault {
	c.expectDeploy(mainAccount)
	db := c.connect()
	return fault{repair: func() {}, inject: func() {
		db.script("UPDATE cats_v1_service SET body = '{}' WHERE id LIKE '%:web-" + c.id + "'")()
		await(c.t, detectionTimeout, func(ctx context.Context) error {
			return db.db.QueryRowContext(ctx, "SELECT 1 FROM cats_v1_service WHERE id LIKE ? AND body <> '{}'",
				"%:web-"+c.id).Scan(new(int))
		})
	}}
}

func cacheColumnRenamed(c *testCase) fault {
	db := c.connect()
	return fault{subject: "cache",
		inject: db.script("ALTER TABLE cats_v1_service RENAME COLUMN body_hash TO other"),
		repair: db.script("ALTER TABLE cats_v1_service RENAME COLUMN other TO body_hash")}
}
