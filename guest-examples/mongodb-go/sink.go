// Keeps a copy of a table in MongoDB. The text of a row's key is its `_id`.
package main

import (
	"context"
	"errors"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"
	"weir"
	"weir/weirnet"
)

func init() { weir.Export(weir.Changes[Copy](weir.About{Name: "mongodb-go"})) }
func main() {}

type Copy struct {
	URI, Database, Collection string
	Batch                     int `default:"10000" min:"1" doc:"The most changes in one request."`
	rows                      *mongo.Collection
}

func (c *Copy) Open(setup weir.Setup) (weir.Profile, error) {
	wishes := options.Client().ApplyURI(c.URI).SetDialer(weirnet.Dialer{}).SetTimeout(setup.CallLimit / 3)
	client, err := mongo.Connect(wishes.SetWriteConcern(writeconcern.Majority())) // A majority is durable.
	if err != nil {
		return weir.Profile{}, weir.Errorf(weir.Refused, "`uri` is not valid; write it as mongodb://HOST:PORT")
	}
	c.rows = client.Database(c.Database).Collection(c.Collection)
	target := "mongodb://" + wishes.Hosts[0] + "/" + c.Database + "." + c.Collection
	return weir.Profile{Target: target, MaxBatchRecords: c.Batch}, nil
}

func (c *Copy) Upsert(changes []weir.Change) ([]weir.Rejection, error) { return c.bulk(changes, false) }
func (c *Copy) Delete(changes []weir.Change) ([]weir.Rejection, error) { return c.bulk(changes, true) }

func (c *Copy) bulk(changes []weir.Change, deletes bool) (rejected []weir.Rejection, err error) {
	writes := make([]mongo.WriteModel, len(changes))
	for i, change := range changes {
		if id := (bson.M{"_id": change.KeyText}); deletes {
			writes[i] = mongo.NewDeleteOneModel().SetFilter(id)
		} else {
			writes[i] = mongo.NewReplaceOneModel().SetFilter(id).SetReplacement(change.Row).SetUpsert(true)
		}
	}
	_, err = c.rows.BulkWrite(context.Background(), writes, options.BulkWrite().SetOrdered(false))
	failed, _ := errors.AsType[mongo.BulkWriteException](err)
	for _, item := range failed.WriteErrors {
		if item.Code == 2 || item.Code == 66 || item.Code == 121 || item.Code == 11000 { // A bad value, another `_id`, a validator, or a unique index.
			rejected = append(rejected, weir.Rejection{Index: item.Index, Reason: item.Message})
		}
	}
	if err == nil || len(rejected) > 0 && len(rejected) == len(failed.WriteErrors) && failed.WriteConcernError == nil {
		return rejected, nil
	}
	return nil, weir.Errorf(weir.Unavailable, "%w", err)
}
