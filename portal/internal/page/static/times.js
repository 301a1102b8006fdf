// SPDX-License-Identifier: Apache-2.0

// The server writes times in UTC (format.go); this module shows them in the browser's time zone.

const months = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];
const utcTime = /(?:(\d\d?) (\w{3}) (\d{4}), )?(\d\d):(\d\d)(?::(\d\d))? UTC/g;

// localizer returns a function that converts the times in a text. A time without a date is on the day of now.
export function localizer(timeZone) {
  const format = options => new Intl.DateTimeFormat('en-GB', { ...options, timeZone }).format;
  const day = format({ dateStyle: 'medium' });
  const minutes = format({ timeStyle: 'short' }), seconds = format({ timeStyle: 'medium' });
  return (text, now) => text.replace(utcTime, (_, d, month, year, h, m, s) => {
    const date = new Date(d ? Date.UTC(year, months.indexOf(month), d) : now);
    date.setUTCHours(h, m, s ?? 0);
    return day(date) === day(now) ? (s ? seconds : minutes)(date) : `${day(date)}, ${minutes(date)}`;
  });
}

// startTimes converts the text directly inside <time> and [data-times] elements, also after updates.
export function startTimes() {
  const localize = localizer();
  const { timeZone } = new Intl.DateTimeFormat().resolvedOptions();
  const observer = new MutationObserver(convert);
  function convert() {
    const zone = document.getElementById('time-zone');
    if (!zone) return;
    const now = new Date(zone.dataset.now);
    for (const element of document.querySelectorAll('time, [data-times]')) {
      for (const node of element.childNodes) {
        if (node.data?.includes(' UTC')) node.data = localize(node.data, now);
      }
    }
    if (zone.textContent !== timeZone) zone.textContent = timeZone;
    observer.takeRecords();
  }
  observer.observe(document.body, { childList: true, characterData: true, subtree: true });
  convert();
}
