//! Secrets that change by themselves.

use super::{DECODED_BYTES_MAX, ENCODED_BYTES_MAX};
use crate::client::{Client, Service};
use crate::error::ClientError;
use crate::service::service;
use proto::v1::{
    self, connections_client::ConnectionsClient, rotations_client::RotationsClient, schedules_client::SchedulesClient,
};

service! {
    /// Outside systems that hold credentials.
    Connections as ConnectionsClient, raw connections;
    calls {
        /// Logs in as the administrator, and keeps the connection where all is well.
        put(Connection) -> Connection;
        /// Which rights are missing there.
        check(ConnectionRequest) -> CheckConnectionResponse;
        /// Lists the connections of an environment.
        list(ListConnectionsRequest) -> ListConnectionsResponse;
        /// Deletes a connection that nothing uses.
        delete(ConnectionRequest) -> DeleteConnectionResponse;
    }
    streams {}
}

service! {
    /// Which secrets change by themselves, when and how.
    Schedules as SchedulesClient, raw schedules;
    calls {
        /// Writes the schedule about these secrets.
        put(Schedule) -> Schedule;
        /// Lists the schedules of an environment.
        list(ListSchedulesRequest) -> ListSchedulesResponse;
        /// Deletes the schedule about these secrets.
        delete(DeleteScheduleRequest) -> DeleteScheduleResponse;
    }
    streams {}
}

service! {
    /// Secrets as they change by themselves.
    Rotations as RotationsClient, raw rotations;
    calls {
        /// Has secrets changed as soon as possible.
        now(RotateNowRequest) -> RotateNowResponse;
        /// What is due, under way and late, one page.
        status(RotationStatusRequest) -> RotationStatusResponse;
        /// Tries a rotation again now.
        resume(RotationRequest) -> Rotation;
        /// Gives a rotation up.
        cancel(RotationRequest) -> Rotation;
        /// Approves an emergency that somebody else asked for.
        approve(EmergencyRequest) -> RotateNowResponse;
        /// Rejects an emergency.
        reject(EmergencyRequest) -> RejectEmergencyResponse;
        /// Records how a value was generated, so that it can be rotated without a schedule.
        set_generator(SetGeneratorRequest) -> SetGeneratorResponse;
    }
    streams {}
}
