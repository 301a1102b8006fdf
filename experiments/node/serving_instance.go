// SPDX-License-Identifier: Apache-2.0

package node

import (
	"log/slog"
	"slices"
)

// instanceKind returns the kind of a composition's instance, or "" for other protocols and before the first instance.
func (m *metrics) instanceKind(number uint64) string {
	if len(m.instanceKinds) == 0 || number == 0 {
		return ""
	}
	return m.instanceKinds[(number-1)%uint64(len(m.instanceKinds))]
}

// writeServingInstance writes the metric that shows which kind of protocol instance is serving, with one sample per
// kind. The label is not named "instance", because Prometheus sets that label itself.
func (m *metrics) writeServingInstance(x metricsWriter, number uint64) {
	x.writeFamily("serving_instance", "gauge", "1 for the kind of Abstract instance that serves; absent for other protocols")
	for _, kind := range slices.Compact(slices.Sorted(slices.Values(m.instanceKinds))) {
		x.writeBool("serving_instance", kind == m.instanceKind(number), "kind", kind)
	}
}

// logInstance logs the current instance if its kind has changed. It is called periodically and not for each switch,
// because contention can cause many switches per second.
func (m *metrics) logInstance(logger *slog.Logger) {
	number, _, _ := m.views.currentView()
	if kind := m.instanceKind(number); kind != "" && kind != m.loggedInstanceKind {
		m.loggedInstanceKind = kind
		logger.Info("serving instance", "kind", kind, "number", number)
	}
}
