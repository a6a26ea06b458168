package main

import (
	"maps"
	"slices"

	"github.com/IBM/sarama"
)

func (s saramaClient) administer(c command) (object, error) {
	admin, err := sarama.NewClusterAdmin(s.bootstrap, s.security.saramaConfig())
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	switch c.Do {
	case "create_topic":
		const defaultReplicas = -1
		detail := sarama.TopicDetail{NumPartitions: c.Partitions, ReplicationFactor: defaultReplicas, ConfigEntries: c.Configs}
		return nil, admin.CreateTopic(c.Topic, &detail, false)
	case "describe_topic":
		topics, err := admin.DescribeTopics([]string{c.Topic})
		if err != nil {
			return nil, err
		}
		return object{"partitions": len(topics[0].Partitions)}, saramaError(topics[0].Err)
	case "delete_topic":
		return nil, admin.DeleteTopic(c.Topic)
	case "add_partitions":
		return nil, admin.CreatePartitions(c.Topic, c.Total, nil, false)
	case "describe_configs":
		return saramaConfigs(admin, c.Topic)
	case "set_config", "delete_config":
		change := sarama.IncrementalAlterConfigsEntry{Operation: sarama.IncrementalAlterConfigsOperationSet, Value: c.Value}
		if c.Do == "delete_config" {
			change.Operation = sarama.IncrementalAlterConfigsOperationDelete
		}
		changes := map[string]sarama.IncrementalAlterConfigsEntry{c.Name: change}
		return nil, admin.IncrementalAlterConfig(sarama.TopicResource, c.Topic, changes, false)
	case "list_groups":
		groups, err := admin.ListConsumerGroups()
		return object{"groups": slices.AppendSeq([]string{}, maps.Keys(groups))}, err
	case "describe_group":
		groups, err := admin.DescribeConsumerGroups([]string{c.Group})
		if err != nil {
			return nil, err
		}
		return object{"state": groups[0].State, "members": len(groups[0].Members)}, saramaError(groups[0].Err)
	case "committed":
		return saramaCommitted(admin, c)
	case "delete_group":
		return nil, admin.DeleteConsumerGroup(c.Group)
	case "list_offsets":
		return saramaOffset(admin, c)
	case "delete_records":
		return nil, admin.DeleteRecords(c.Topic, map[int32]int64{c.Partition: c.Before})
	}
	return nil, errNotInClient
}

func saramaConfigs(admin sarama.ClusterAdmin, topic string) (object, error) {
	resource := sarama.ConfigResource{Type: sarama.TopicResource, Name: topic}
	results, err := admin.DescribeConfigs([]*sarama.ConfigResource{&resource}, sarama.DescribeConfigsOptions{})
	if err != nil {
		return nil, err
	}
	configs := object{}
	for _, config := range results[0].Configs {
		configs[config.Name] = object{"value": config.Value, "is_set": config.Source == sarama.SourceTopic}
	}
	return configs, saramaError(results[0].ErrorCode)
}

func saramaCommitted(admin sarama.ClusterAdmin, c command) (object, error) {
	committed, err := admin.ListConsumerGroupOffsets(c.Group, nil)
	if err != nil {
		return nil, err
	}
	offsets := map[int32]int64{}
	for partition, block := range committed.Blocks[c.Topic] {
		offsets[partition] = block.Offset
	}
	return object{"offsets": offsets}, saramaError(committed.Err)
}

func saramaOffset(admin sarama.ClusterAdmin, c command) (object, error) {
	at, isNamed := map[any]int64{"earliest": sarama.OffsetOldest, "latest": sarama.OffsetNewest}[c.At]
	if !isNamed {
		at = int64(c.At.(float64))
	}
	results, err := admin.ListOffsets(map[string]map[int32]int64{c.Topic: {c.Partition: at}}, nil)
	if err != nil {
		return nil, err
	}
	result := results[c.Topic][c.Partition]
	if code, isCode := result.Err.(sarama.KError); isCode {
		return object{"offset": result.Offset}, saramaError(code)
	}
	return object{"offset": result.Offset}, result.Err
}

// Sarama's code for success is an `error`, too.
func saramaError(code sarama.KError) error {
	if code == sarama.ErrNoError {
		return nil
	}
	return code
}
