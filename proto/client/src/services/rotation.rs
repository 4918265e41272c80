//! Automatic rotation of secrets.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{
    self, connections_client::ConnectionsClient, rotations_client::RotationsClient, schedules_client::SchedulesClient,
};

service! {
    /// Connections to rotation targets, such as databases.
    Connections as ConnectionsClient, raw connections;
    calls {
        /// Verifies the administrator's login, and stores the connection if that succeeds.
        put(Connection) -> Connection;
        /// Lists the permissions that are missing on the target.
        check(ConnectionRequest) -> CheckConnectionResponse;
        /// Lists the connections of an environment.
        list(ListConnectionsRequest) -> ListConnectionsResponse;
        /// Deletes a connection that nothing uses.
        delete(ConnectionRequest) -> DeleteConnectionResponse;
    }
    streams {}
}

service! {
    /// Rotation schedules: which secrets are rotated, when and how.
    Schedules as SchedulesClient, raw schedules;
    calls {
        /// Creates or replaces the schedule for the given secrets.
        put(Schedule) -> Schedule;
        /// Lists the schedules of an environment.
        list(ListSchedulesRequest) -> ListSchedulesResponse;
        /// Deletes the schedule for the given secrets.
        delete(DeleteScheduleRequest) -> DeleteScheduleResponse;
    }
    streams {}
}

service! {
    /// Rotations of secrets.
    Rotations as RotationsClient, raw rotations;
    calls {
        /// Requests rotation as soon as possible.
        now(RotateNowRequest) -> RotateNowResponse;
        /// Lists due, running and overdue rotations, one page.
        status(RotationStatusRequest) -> RotationStatusResponse;
        /// Retries a rotation now.
        resume(RotationRequest) -> Rotation;
        /// Cancels a rotation.
        cancel(RotationRequest) -> Rotation;
        /// Approves another person's emergency rotation.
        approve(EmergencyRequest) -> RotateNowResponse;
        /// Rejects an emergency rotation.
        reject(EmergencyRequest) -> RejectEmergencyResponse;
        /// Records how a value was generated, so that it can be rotated without a schedule.
        set_generator(SetGeneratorRequest) -> SetGeneratorResponse;
    }
    streams {}
}
