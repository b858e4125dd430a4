package coordd

import (
	"context"
	"time"

	"coordd/api"
)

// An Entry is a key with its value.
type Entry struct {
	Key            string
	Value          []byte
	Revision       int64
	CreateRevision int64
	Version        int64
	Lease          string // It is empty if the key has no lease.
}

func entryOf(e api.KvEntry) Entry {
	return Entry{string(e.Key), []byte(e.Value), e.Revision, e.CreateRevision, e.Version, e.Lease}
}

// WithTTL makes a key or a queued task expire.
func WithTTL(ttl time.Duration) Option { return WithArgument("ttl", ttl) }

// WithLease attaches a key to a lease.
func WithLease(id string) Option { return WithArgument("lease", id) }

// IfMatch makes Put or Delete fail with the code "precondition_failed" unless the key has this revision.
func IfMatch(revision int64) Option { return WithArgument("if_match", revision) }

// IfAbsent makes Put fail with the code "precondition_failed" if the key exists.
func IfAbsent() Option { return WithArgument("if_none_match", true) }

// Descending reverses the order of Entries.
func Descending() Option { return WithArgument("reverse", true) }

// Get reads a key. A key that does not exist is not an error.
func (c *Client) Get(ctx context.Context, key string, options ...Option) (entry Entry, found bool, err error) {
	result, err := Call(ctx, c, api.KvGetArgs{Key: key}, options...)
	if refusal(err).Code == "key_not_found" {
		return Entry{}, false, nil
	}
	return entryOf(result), err == nil, err
}

// Entries returns all keys with the prefix, in order and as of one revision.
func (c *Client) Entries(ctx context.Context, prefix string, options ...Option) ([]Entry, error) {
	arguments := api.KvListArgs{Prefix: prefix, Limit: api.Int(1000)}
	options = append([]Option{withPin(&pin{})}, options...)
	var entries []Entry
	for {
		var page struct {
			Keys     []api.KvEntry
			More     bool
			Cursor   api.Bytes
			Revision int64
		}
		if err := c.Call(ctx, "kv.list", argumentsOf(arguments), &page, options...); err != nil {
			return nil, err
		}
		for _, each := range page.Keys {
			entries = append(entries, entryOf(each))
		}
		if !page.More {
			return entries, nil
		}
		arguments.Cursor, arguments.At = string(page.Cursor), either(arguments.At, &page.Revision)
	}
}

// Put sets a key and returns its new revision.
func (c *Client) Put(ctx context.Context, key string, value []byte, options ...Option) (revision int64, err error) {
	var result struct{ Revision int64 } // Each further field would cost time to decode.
	err = c.Call(ctx, "kv.put", argumentsOf(api.KvPutArgs{Key: key, Value: value}), &result, options...)
	return result.Revision, err
}

// Delete removes a key and reports whether it existed.
func (c *Client) Delete(ctx context.Context, key string, options ...Option) (existed bool, err error) {
	result, err := Call(ctx, c, api.KvDeleteArgs{Key: key}, options...)
	if refusal(err).Code == "key_not_found" {
		return false, nil
	}
	return result.Deleted, err
}

// Txn atomically executes the steps in Then if all conditions in If hold, and those in Else otherwise.
func (c *Client) Txn(ctx context.Context, txn api.TxnArgs, options ...Option) (api.Txn, error) {
	return Call(ctx, c, txn, options...)
}
