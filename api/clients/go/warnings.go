package coordd

import (
	"bytes"
	"encoding/json"
	"maps"
	"strings"
	"sync"
	"time"
	"unicode"
)

const (
	warningPause = time.Hour
	warningTexts = 100
	warningBytes = 2000
)

// recentWarnings keeps the warnings of the nodes from flooding the log.
type recentWarnings struct {
	mu       sync.Mutex
	loggedAt map[string]time.Duration
}

// admit reports whether to log a text now. Texts that differ only in their digits count as one, because nodes quote the
// numbers, times and positions that they warn about.
func (w *recentWarnings) admit(text string, at time.Duration) bool {
	kind := strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "0")
	w.mu.Lock()
	defer w.mu.Unlock()
	if last, known := w.loggedAt[kind]; known && at-last < warningPause {
		return false
	}
	maps.DeleteFunc(w.loggedAt, func(_ string, last time.Duration) bool { return at-last >= warningPause })
	if len(w.loggedAt) >= warningTexts {
		return false
	}
	if w.loggedAt == nil {
		w.loggedAt = map[string]time.Duration{}
	}
	w.loggedAt[kind] = at
	return true
}

// logWarnings logs the warning of a node's response, and those of its items if it is a batch.
func (c *Client) logWarnings(r *request, o outcome) {
	if o.err != nil || o.header["Coord-Node"] == nil {
		return
	}
	text := o.warning
	if values := o.header["Coord-Warning"]; values != nil {
		text = either(text, values[0])
	}
	if !r.returnsText && bytes.Contains(o.body, []byte(`"warning":`)) {
		var body struct {
			Warning   string
			Responses []struct{ Body struct{ Warning string } }
		}
		_ = json.Unmarshal(o.body, &body) // Fields that are missing or have another type stay empty.
		text = either(body.Warning, text)
		for _, item := range body.Responses {
			c.logWarning(r, item.Body.Warning)
		}
	}
	c.logWarning(r, text)
}

func (c *Client) logWarning(r *request, text string) {
	if text == "" {
		return
	}
	if text = errorText(text, "", warningBytes); !c.warnings.admit(text, now()) {
		return
	}
	const message = "coordd: a node returned a warning"
	if r.priority == renewing { // A logger that blocks must not delay renewals.
		go c.log().Warn(message, "operation", r.name, "warning", text)
	} else {
		c.log().Warn(message, "operation", r.name, "warning", text)
	}
}
