// Command strict reads Kubernetes manifests into the types of Kubernetes itself and
// fails if a manifest has a key that its type lacks, or a value of another type. It
// is a module of its own, so that nothing else depends on those types.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	policy "k8s.io/api/policy/v1"
	"sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

// object returns an empty object of the given kind, or nil if the kind is not supported.
func object(version, kind string) any {
	switch version + " " + kind {
	case "v1 Namespace":
		return &core.Namespace{}
	case "v1 Service":
		return &core.Service{}
	case "v1 ConfigMap":
		return &core.ConfigMap{}
	case "v1 Secret":
		return &core.Secret{}
	case "apps/v1 StatefulSet":
		return &apps.StatefulSet{}
	case "policy/v1 PodDisruptionBudget":
		return &policy.PodDisruptionBudget{}
	case "networking.k8s.io/v1 NetworkPolicy":
		return &networking.NetworkPolicy{}
	case "monitoring.coreos.com/v1 PodMonitor":
		return &monitoring.PodMonitor{}
	case "monitoring.coreos.com/v1 PrometheusRule":
		return &monitoring.PrometheusRule{}
	}
	return nil
}

func check(file string) error {
	data, err := os.ReadFile(file)
	if file == "-" {
		data, err = io.ReadAll(os.Stdin)
	}
	if err != nil {
		return err
	}
	for i, text := range bytes.Split(data, []byte("\n---\n")) {
		var head struct{ APIVersion, Kind string }
		if err := yaml.Unmarshal(text, &head); err != nil {
			return fmt.Errorf("%s, object %d: %w", file, i+1, err)
		}
		o := object(head.APIVersion, head.Kind)
		if o == nil {
			return fmt.Errorf("%s, object %d: the kind %s %s is not known here", file, i+1, head.APIVersion, head.Kind)
		}
		text, err := yaml.YAMLToJSONStrict(text)
		if err != nil {
			return fmt.Errorf("%s, %s: %w", file, head.Kind, err)
		}
		// Decode case-sensitively, as the API server does.
		unknown, err := json.UnmarshalStrict(text, o)
		if err := errors.Join(append(unknown, err)...); err != nil {
			return fmt.Errorf("%s, %s: %w", file, head.Kind, err)
		}
		fmt.Println("ok:", head.Kind)
	}
	return nil
}

func main() {
	var errs []error
	for _, file := range os.Args[1:] {
		errs = append(errs, check(file))
	}
	if err := errors.Join(errs...); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
