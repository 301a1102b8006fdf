// SPDX-License-Identifier: Apache-2.0

package node

import (
	"log/slog"
	"slices"
)

// instanceKind returns the kind of a composition's instance, or "" for other protocols and before the first instance.
func (m *metrics) instanceKind(number uint64) string {
	if len(m.instances) == 0 || number == 0 {
		return ""
	}
	return m.instances[(number-1)%uint64(len(m.instances))]
}

// servingInstance writes one sample per kind. The label is not called instance, because Prometheus sets that label.
func (m *metrics) servingInstance(x exposition, number uint64) {
	x.family("serving_instance", "gauge", "1 for the kind of Abstract instance that serves; absent for other protocols")
	for _, kind := range slices.Compact(slices.Sorted(slices.Values(m.instances))) {
		x.flag("serving_instance", kind == m.instanceKind(number), "kind", kind)
	}
}

// logInstance logs the current instance if its kind has changed. It is called periodically and not for each switch,
// because contention can cause many switches per second.
func (m *metrics) logInstance(logger *slog.Logger) {
	number, _, _ := m.views.current()
	if kind := m.instanceKind(number); kind != "" && kind != m.loggedInstance {
		m.loggedInstance = kind
		logger.Info("serving instance", "kind", kind, "number", number)
	}
}
