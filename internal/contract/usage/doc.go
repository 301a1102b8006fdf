// SPDX-License-Identifier: Apache-2.0

// Package usage counts the size of an application's state against a budget.
//
// An application implements [Reporter], so that operators can see how full its state is. An application with accounts
// also keeps an [Index]: it adds a [Charge] for each object, and removes the charge before the object changes. The index
// then tells it which object to prune next. Every answer of an index depends only on its charges and the time, so replicas
// agree on it however they reached their state.
package usage
