// SPDX-License-Identifier: Apache-2.0

// Package usage counts the size of an application's state against a budget.
package usage
