package main

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (f franz) administer(c command) (object, error) {
	client, err := f.connect()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	admin, ctx := kadm.NewClient(client), context.Background()
	switch c.Do {
	case "create_topic":
		const defaultReplicas = -1
		_, err := admin.CreateTopic(ctx, c.Partitions, defaultReplicas, c.Configs, c.Topic)
		return nil, err
	case "describe_topic":
		topics, err := admin.ListTopics(ctx, c.Topic)
		return object{"partitions": len(topics[c.Topic].Partitions)}, cmp.Or(err, topics.Error())
	case "delete_topic":
		_, err := admin.DeleteTopic(ctx, c.Topic)
		return nil, err
	case "add_partitions":
		results, err := admin.UpdatePartitions(ctx, int(c.Total), c.Topic)
		return nil, cmp.Or(err, results.Error())
	case "describe_configs":
		return franzConfigs(ctx, admin, c.Topic)
	case "set_config", "delete_config":
		change := kadm.AlterConfig{Op: kadm.SetConfig, Name: c.Name, Value: c.Value}
		if c.Do == "delete_config" {
			change.Op = kadm.DeleteConfig
		}
		results, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, c.Topic)
		result, missing := results.On(c.Topic, nil)
		return nil, cmp.Or(err, missing, result.Err)
	case "list_groups":
		groups, err := admin.ListGroups(ctx)
		return object{"groups": append([]string{}, groups.Groups()...)}, err
	case "describe_group":
		groups, err := admin.DescribeGroups(ctx, c.Group)
		return object{"state": groups[c.Group].State, "members": len(groups[c.Group].Members)}, cmp.Or(err, groups.Error())
	case "committed":
		committed, err := admin.FetchOffsets(ctx, c.Group)
		offsets := map[int32]int64{}
		for partition, offset := range committed[c.Topic] {
			offsets[partition] = offset.At
		}
		return object{"offsets": offsets}, cmp.Or(err, committed.Error())
	case "delete_group":
		result, err := admin.DeleteGroup(ctx, c.Group)
		return nil, cmp.Or(err, result.Err)
	case "list_offsets":
		offsets, err := franzOffsets(ctx, admin, c)
		return object{"offset": offsets[c.Topic][c.Partition].Offset}, cmp.Or(err, offsets.Error())
	case "delete_records":
		var before kadm.Offsets
		before.Add(kadm.Offset{Topic: c.Topic, Partition: c.Partition, At: c.Before})
		results, err := admin.DeleteRecords(ctx, before)
		return nil, cmp.Or(err, results.Error())
	}
	return nil, errNotInClient
}

func franzConfigs(ctx context.Context, admin *kadm.Client, topic string) (object, error) {
	resources, err := admin.DescribeTopicConfigs(ctx, topic)
	resource, missing := resources.On(topic, nil)
	configs := object{}
	for _, config := range resource.Configs {
		configs[config.Key] = object{"value": config.Value, "is_set": config.Source == kmsg.ConfigSourceDynamicTopicConfig}
	}
	return configs, cmp.Or(err, missing, resource.Err)
}

func franzOffsets(ctx context.Context, admin *kadm.Client, c command) (kadm.ListedOffsets, error) {
	switch c.At {
	case "earliest":
		return admin.ListStartOffsets(ctx, c.Topic)
	case "latest":
		return admin.ListEndOffsets(ctx, c.Topic)
	}
	return admin.ListOffsetsAfterMilli(ctx, int64(c.At.(float64)), c.Topic)
}
