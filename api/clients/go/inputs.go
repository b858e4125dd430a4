package coordd

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"coordd/api"
)

// fetchInputs completes a task with the results of dependencies that did not fit into its claim.
func (c *Client) fetchInputs(ctx context.Context, task *RawTask) error {
	inputs := task.Claim.Inputs
	if !slices.ContainsFunc(inputs, func(input api.TaskInput) bool { return input.ResultOmitted }) {
		return nil
	}
	err := concurrently(len(inputs), func(i int) error {
		input := &inputs[i]
		if !input.ResultOmitted {
			return nil
		}
		dependency, err := Call(ctx, c, api.QueueGetTaskArgs{Queue: input.Queue, ID: input.ID}, withPin(task.pin))
		if err != nil {
			return fmt.Errorf("cannot fetch the result of the dependency %s/%s: %w", input.Queue, input.ID, err)
		}
		input.Result, input.ResultOmitted, input.ResultTruncated = dependency.Result, false, dependency.ResultTruncated
		return nil
	})
	var claim map[string]json.RawMessage
	if err == nil {
		err = json.Unmarshal(task.Data(), &claim)
	}
	if err == nil {
		claim["inputs"], err = encodeJSON(inputs)
	}
	if err != nil {
		return err
	}
	data, err := encodeJSON(claim)
	c.mu.Lock()
	defer c.mu.Unlock()
	task.data = data
	return err
}
