package coordinator

// Bill is the former name of [DescribeBudget].
//
// Deprecated: Use [DescribeBudget].
type Bill = DescribeBudget

// ConsumerBill is the former name of [DescribeConsumersBudget].
//
// Deprecated: Use [DescribeConsumersBudget].
type ConsumerBill = DescribeConsumersBudget
